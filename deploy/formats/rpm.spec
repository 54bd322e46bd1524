# The files are final, and their libraries are private. The digests are those that Red Hat accepts in FIPS mode.
%global __os_install_post %{nil}
%global debug_package %{nil}
%global _build_id_links none
%global _binary_payload w3.xzdio
%global _binary_filedigest_algorithm 8

# deploy/release sets SOURCE_DATE_EPOCH, so that two builds give the same bytes.
%global use_source_date_epoch_as_buildtime 1
%global clamp_mtime_to_source_date_epoch 1

Name: ananta-portable
Version: @version@
Release: 1
Summary: Layer-4 load balancer and NAT, with its own libraries
License: Apache-2.0 AND LicenseRef-bundled-libraries
Packager: @maintainer@
AutoReqProv: no
Requires: systemd >= 247, coreutils, diffutils, findutils, gawk, grep, jq, sed, util-linux
Requires(post): systemd, coreutils, grep, /usr/sbin/useradd

%description
This package has Ananta's manager, mux, agent, gateway and command line.
It uses none of the system's libraries.

%install
mkdir -p "%{buildroot}"
cp -a "@root@/." "%{buildroot}"

%pre
@preinst@

%post
@postinst@

# rpm passes the number of versions that will be installed. The scripts take dpkg's arguments.
%preun
[ "$1" = 0 ] || exit 0
set -- remove
@prerm@

%postun
[ "$1" = 0 ] || exit 0
postrm() (
@postrm@
)
postrm remove
postrm purge

%files
%defattr(-,root,root,-)
@files@
