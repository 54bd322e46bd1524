"""The documents of deploy/examples/services with Debian's larger servers and their clients. `check` runs this, and makes the system that they run on.

Each server and each client has a copy of that system to itself (`inside`), so that it begins with Debian's own configuration.
"""

import json
import os
import pathlib
import sys
import unittest

HERE = pathlib.Path(__file__).resolve().parent
sys.path.insert(0, str(HERE.parent / "lab"))

from harness import Labs, dip, document, endpoint, eventually  # noqa: E402  (found through the line above)
from tools.real_servers import VMS, ServersTest  # noqa: E402

INSIDE = [str(HERE / "inside"), os.environ["ANANTA_SERVICES_ROOT"]]
EGRESS = "203.0.113.5"
ATTEMPTS = 24  # that all come to one of two VMs happens once in eight million runs
SNAKEOIL = "/etc/ssl/certs/ssl-cert-snakeoil.pem", "/etc/ssl/private/ssl-cert-snakeoil.key"


class Trial(ServersTest):
    def serve(self, example, script, *ports):
        """Runs the script in both VMs, where $VM is the VM's name and $VIP the VIP, and applies the example."""
        self.servers = {}
        for vm in VMS:
            self.servers[vm] = self.lab.spawn(vm, "sh", "-c", 'exec "$@" > "$0" 2>&1', self.directory / vm, *INSIDE, f"VM={vm} VIP={self.vip}\n{script}")
        try:
            for vm in VMS:
                self.wait_listening(vm, *ports)
            self.apply_example(example)
        except AssertionError as error:
            raise AssertionError(f"{error}\n{self.log(VMS[0])[-2000:]}") from None

    def log(self, vm):
        return (self.directory / vm).read_text(encoding="utf-8", errors="replace")

    def in_client(self, script, node="client1"):
        done = self.lab.exec(node, *INSIDE, f"VIP={self.vip}\n{script}", check=False)
        self.assertEqual(done.returncode, 0, f"{done.stdout[-1500:]}{done.stderr[-1500:]}\n{self.log(VMS[0])[-1000:]}\n{self.log(VMS[1])[-1000:]}")
        return done.stdout

    def answers(self, command, before=""):
        """The VMs whose names a command prints, which must succeed many times in a row."""
        said = self.in_client(f"{before}\nfor i in $(seq {ATTEMPTS}); do\n{command}\ndone")
        return [vm for vm in VMS if vm in said]

    def let_probes_pass(self, n):
        before = self.lab.counters("host", "host1")["probes_succeeded"]
        eventually(lambda: self.lab.counters("host", "host1")["probes_succeeded"] >= before + n, f"{n} more probes")

    def assert_quiet_probes(self):
        self.let_probes_pass(1)  # the server has said all about its start
        before = self.log(VMS[0])
        self.let_probes_pass(2)
        self.assertEqual(self.log(VMS[0]), before)


class Mail(Trial):
    def test_postfix_and_dovecot(self):
        self.serve("mail", """
            useradd -m ann; echo ann:secret | chpasswd
            postconf myhostname=$VM.example.com mydestination=example.com maillog_file=/var/log/mail.log smtpd_peername_lookup=no
            postfix start
            echo 'log_path = /var/log/mail.log' > /etc/dovecot/local.conf
            dovecot
            exec tail -F /var/log/mail.log""", "tcp/25", "tcp/993")
        send = "printf 'Subject: hello\\r\\n\\r\\n' | curl -sSv -m 20 smtp://$VIP --mail-from bob@example.net --mail-rcpt ann@example.com -T - 2>&1"
        self.assertEqual(self.answers(send), VMS)
        eventually(lambda: sum(self.log(vm).count("status=sent") for vm in VMS) == ATTEMPTS, "all mail is delivered")
        self.assertEqual(self.answers('curl -sSk -m 20 -u ann:secret "imaps://$VIP/INBOX;MAILINDEX=1"'), VMS)
        self.assertIn(f"connect from unknown[{self.client}]", self.log(VMS[0]))
        self.assertNotIn("connect from unknown[169.254.1.1]", self.log(VMS[0]))  # a tcp probe never completes its handshake


class Infrastructure(Trial):
    def test_bind(self):
        self.serve("dns", """
            printf '$TTL 60\\n@ SOA www ann 1 60 60 60 60\\n@ NS www\\nwww A 192.0.2.1\\nwww TXT %s\\n' $VM > /etc/bind/db.example
            echo 'options { recursion no; dnssec-validation no; notify no; }; zone "example.com" { type primary; file "/etc/bind/db.example"; };' \\
                > /etc/bind/named.conf
            exec named -g -n 1""", "udp/53", "tcp/53")
        for transport in ("+notcp", "+tcp"):
            self.assertEqual(self.answers(f"dig +short {transport} @$VIP www.example.com TXT"), VMS)

    def test_chrony(self):
        # -x and -Q: the clock is the machine's, and stays as it is.
        self.serve("ntp", "exec chronyd -d -x allow 'local stratum 8'", "udp/123")
        self.assertIn("System clock wrong by", self.in_client('chronyd -Q -t 20 "server $VIP iburst maxsamples 1" 2>&1'))

    def test_chrony_without_a_source_is_unhealthy(self):
        self.lab.spawn(VMS[0], *INSIDE, "exec chronyd -d -x allow")
        self.wait_listening(VMS[0], "udp/123")
        self.apply({**endpoint(VMS[:1], 123, 123, "udp"), "probe": {"type": "ntp"}})
        self.wait_causes(dip(VMS[0]), ["ntp 123: the server is not synchronized"])

    def test_rsyslog(self):
        self.serve("syslog", """
            echo 'module(load="imudp") module(load="imtcp") input(type="imudp" port="514") input(type="imtcp" port="514")
                  *.* /var/log/all' > /etc/rsyslog.conf
            touch /var/log/all; rsyslogd
            exec tail -f /var/log/all""", "udp/514", "tcp/514")
        for transport in ("udp", "tcp"):
            self.answers(f"logger --{transport} -n $VIP -P 514 by-{transport}")
            eventually(lambda: sum(self.log(vm).count(f"by-{transport}") for vm in VMS) == ATTEMPTS, f"all lines by {transport} are logged")

    def test_freeradius(self):
        self.serve("radius", """
            cd /etc/freeradius/3.0
            printf 'client %s {\\nipaddr = %s\\nsecret = testing123\\n}\\n' probes 169.254.1.1 clients 198.51.100.0/24 >> clients.conf
            printf 'ann Cleartext-Password := "secret"\\n\\tReply-Message := "%s"\\n' $VM > mods-config/files/authorize
            exec freeradius -f -l stdout""", "udp/1812")
        self.assertEqual(len(self.answers("radtest ann secret $VIP 0 testing123")), 1)

    def test_openssh(self):
        self.serve("ssh", """
            useradd -m ann; passwd -d ann; mkdir -p /run/sshd
            exec /usr/sbin/sshd -D -e -o PermitEmptyPasswords=yes -o UsePAM=no -o "SetEnv VM=$VM" """, "tcp/22")
        self.assertEqual(self.answers("ssh -o StrictHostKeyChecking=accept-new -o KexAlgorithms=curve25519-sha256 ann@$VIP printenv VM"), VMS)

    def test_kerberos(self):
        config = """printf '[libdefaults]\\ndefault_realm = EXAMPLE.COM\\nudp_preference_limit = %s\\n[realms]\\nEXAMPLE.COM = {\\nkdc = %s\\n}\\n' """
        self.serve("kerberos", f"""
            {config} 1465 $VIP > /etc/krb5.conf
            printf '[logging]\\nkdc = STDERR\\n' > /etc/krb5kdc/kdc.conf
            kdb5_util create -s -P secret
            kadmin.local addprinc -pw secret ann
            exec krb5kdc -n""", "udp/88", "tcp/88")
        for limit, transport in ((1465, "dgram"), (1, "stream")):
            trace = self.in_client(f"{config} {limit} $VIP > /etc/krb5.conf; echo secret | KRB5_TRACE=/dev/stdout kinit ann; klist")
            self.assertIn(f"from {transport} {self.vip}:88", trace)
            self.assertIn("krbtgt/EXAMPLE.COM", trace)


class Files(Trial):
    def test_vsftpd(self):
        self.serve("ftp", """
            echo $VM > /srv/ftp/name; mkdir -p /run/vsftpd/empty
            printf '%s\\n' listen=YES anonymous_enable=YES seccomp_sandbox=NO secure_chroot_dir=/run/vsftpd/empty \\
                pasv_address=$VIP pasv_min_port=50000 pasv_max_port=50999 > /etc/vsftpd.conf
            vsftpd""", "tcp/21")
        for mode in ("--epsv", "--disable-epsv --no-ftp-skip-pasv-ip"):
            self.assertEqual(len(self.answers(f"curl -fsS -m 10 {mode} ftp://$VIP/name")), 1)

    def test_nfs_ganesha(self):
        self.serve("nfs", """
            mkdir -p /run/ganesha
            echo 'NFS_CORE_PARAM { Protocols = 4; Enable_NLM = false; Enable_RQUOTA = false; } NFSV4 { Graceless = true; } MEM { Inode_Size = 2097152; }
                  EXPORT { Export_Id = 1; Path = /data; Pseudo = /data; Access_Type = RW; Squash = none; SecType = sys; PrivilegedPort = true;
                           FSAL { Name = MEM; } }
                  EXPORT { Export_Id = 2; Path = /open; Pseudo = /open; Access_Type = RW; Squash = none; SecType = sys; PrivilegedPort = false;
                           FSAL { Name = MEM; } }' > /etc/ganesha/ganesha.conf
            exec ganesha.nfsd -F -L STDOUT""", "tcp/2049")
        eventually(lambda: all("NFS SERVER INITIALIZED" in self.log(vm) for vm in VMS), "the servers have started")
        self.in_client("""
            head -c 3000 /dev/urandom > /tmp/sent  # libnfs 4.0 fails to write much more by NFSv4, also without a load balancer
            nfs-cp /tmp/sent "nfs://$VIP/data/file?version=4"
            nfs-cat "nfs://$VIP/data/file?version=4" | cmp - /tmp/sent""")
        self.lab.anantactl("vip", "apply", "--wait", "-f", "-", stdin=json.dumps({"vip": EGRESS, "tenant": "shop", "snat": {"dips": [dip("vm3-1")]}}))
        self.lab.wait_announced(EGRESS)
        self.in_client('nfs-ls "nfs://$VIP/open?version=4"; ! nfs-ls "nfs://$VIP/data?version=4"', node="vm3-1")


class Sip(Trial):
    def test_kamailio(self):
        self.serve("sip", "mkdir -p /run/kamailio; exec kamailio -DD -E -n 1 -T --alias=$VIP:5060", "udp/5060")
        answer = self.in_client(f"""
            exec 3<> /dev/udp/$VIP/5060
            printf '%s\\r\\n' "REGISTER sip:$VIP:5060 SIP/2.0" "Via: SIP/2.0/UDP {self.client};rport;branch=z9hG4bK1" "From: <sip:ann@$VIP:5060>;tag=1" \\
                "To: <sip:ann@$VIP:5060>" "Call-ID: 1" "CSeq: 1 REGISTER" "Contact: <sip:ann@{self.client}>" "Max-Forwards: 70" "" > /tmp/request
            cat /tmp/request >&3
            timeout 10 dd bs=2000 count=1 <&3""")
        self.assertIn("SIP/2.0 200 OK", answer)

    def test_a_call_and_its_media_meet_one_vm(self):
        # Each VM echoes media on a port that the other one does not have.
        self.serve("sip", "exec sipp -sn uas -aa -nostdin -p 5060 -rtp_echo -mi 10.1.${VM:2:1}.11 -mp 1${VM:2:1}000", "udp/5060")
        self.assertEqual(self.in_client(f"""
            sipp -sn uac -i {self.client} -m 20 -r 20 -nostdin -timeout 30 -timeout_error -trace_msg -message_file /tmp/messages $VIP > /dev/null
            port=$(grep -o 'm=audio 1[12]000' /tmp/messages | sort -u | cut -d' ' -f2)
            exec 3<> /dev/udp/$VIP/$port
            echo media >&3
            timeout 10 dd bs=2000 count=1 <&3"""), "media\n")


class Vpn(Trial):
    def assert_tunnel(self, script):
        """The script leaves a tunnel to 10.99.0.1, where the VM's web server answers."""
        said = self.in_client(f"{script}\ncurl -fsS -m 60 http://10.99.0.1:8080/big | sha256sum")
        self.assertIn(self.lab.big_checksum(), said)

    def test_openvpn(self):
        both = (f"openvpn --dev tun --cert {SNAKEOIL[0]} --key {SNAKEOIL[1]} "
                f"--peer-fingerprint $(openssl x509 -in {SNAKEOIL[0]} -noout -fingerprint -sha256 | cut -d= -f2)")
        self.serve("openvpn", f"exec {both} --server 10.99.0.0 255.255.255.0 --topology subnet --dh none --keepalive 10 60", "udp/1194")
        self.assert_tunnel(f"grep -m 1 'Initialization Sequence Completed' <({both} --client --remote $VIP --nobind --verb 3 | tee -p)")

    def test_strongswan(self):
        def start(own, other, connection):
            return f"""
                sed -i 's/load = no/load = yes/' /etc/strongswan.d/charon/kernel-libipsec.conf  # ESP in user space: not every kernel has it
                printf '%s\\n' 'connections {{' 'vpn {{' "{connection}" 'local {{' 'auth = psk' 'id = {own}' '}}' 'remote {{' 'auth = psk' '}}' \\
                    'children {{' 'net {{' 'local_ts = {own}' 'remote_ts = {other}' '}}' '}}' '}}' '}}' \\
                    'secrets {{' 'ike {{' 'secret = for-the-lab-only' '}}' '}}' > /etc/swanctl/swanctl.conf
                ip address add {own} dev lo
                charon-systemd &
                timeout 30 sh -c 'until swanctl --stats > /dev/null 2>&1; do sleep 0.1; done'
                swanctl --load-all"""
        for node, address in ((VMS[0], "10.99.0.1"), (VMS[1], "10.99.0.1"), ("client1", "10.99.0.2")):
            self.addCleanup(self.lab.exec, node, "ip", "address", "delete", f"{address}/32", "dev", "lo", check=False)
        self.serve("ipsec", start("10.99.0.1", "10.99.0.2", "version = 2") + "\nwait", "udp/4500")
        eventually(lambda: all("loaded connection 'vpn'" in self.log(vm) for vm in VMS), "the servers have their configuration")
        self.assert_tunnel(start("10.99.0.2", "10.99.0.1", "remote_addrs = $VIP") + "\nswanctl --initiate --child net --timeout 30")


class Databases(Trial):
    def test_postgresql(self):
        self.serve("postgresql", """
            cd /etc/postgresql/*/main; mkdir -p /run/postgresql; chown postgres /run/postgresql
            echo 'host all all 198.51.100.0/24 trust' >> pg_hba.conf
            exec setpriv --reuid postgres --regid postgres --init-groups /usr/lib/postgresql/*/bin/postgres -c config_file=$PWD/postgresql.conf \\
                -c listen_addresses='*' -c cluster_name=$VM""", "tcp/5432")
        eventually(lambda: all("ready to accept connections" in self.log(vm) for vm in VMS), "the servers have started")
        self.assert_quiet_probes()
        self.assertEqual(self.answers("psql -h $VIP -U postgres -Atc 'show cluster_name'"), VMS)

    def test_mariadb(self):
        self.serve("mariadb", """
            mkdir -p /run/mysqld; chown mysql /run/mysqld; hostname $VM
            echo "create user ann identified by 'secret';" > /tmp/init.sql
            mariadbd --user mysql --bind-address 0.0.0.0 --skip-name-resolve --init-file /tmp/init.sql""", "tcp/3306")
        self.assertEqual(self.answers("mariadb -h $VIP -u ann -psecret -Ne 'select @@hostname'"), VMS)
        self.assert_quiet_probes()
        self.lab.apply(document(self.vip, {**endpoint(VMS, 3306, 3306), "probe": {"type": "tcp"}}, tenant="shop"))
        self.assert_quiet_probes()  # a completed handshake would be logged as an aborted connection

    def test_redis(self):
        self.serve("redis", "exec redis-server --protected-mode no --dbfilename $VM", "tcp/6379")
        self.assertEqual(self.answers("redis-cli -h $VIP config get dbfilename"), VMS)
        self.assert_quiet_probes()

    def test_etcd(self):
        self.serve("grpc", "exec etcd --name $VM --listen-client-urls http://0.0.0.0:2379 --advertise-client-urls http://$VIP:2379", "tcp/2379")
        self.assertEqual(self.answers("etcdctl --endpoints $VIP:2379 member list"), VMS)
        self.assert_quiet_probes()


if __name__ == "__main__":
    try:
        unittest.main(verbosity=2)
    finally:
        Labs.close()
