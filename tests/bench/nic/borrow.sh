#!/bin/sh
# borrow.sh NIC SECONDS: lends an unused NIC, a network namespace and a directory to tests/bench/card.
#
# It checks the NIC and prints a line of JSON. Then it reads "DRIVER HUGEPAGES", takes the NIC and prints another line. It restores everything when its
# input ends or the time is over, so a lost connection or a killed benchmark leaves nothing behind.
nic=$1 seconds=$2
pci='' interface='' driver='' is_taken='' is_rebound='' added_pages=0
space=card-bench-$(echo "$nic" | tr : -)

fail() {
  echo "$*"
  exit 1
}

name_of() {
  [ ! -e "$1" ] || basename "$(readlink -f "$1")"
}

interfaces_of_device() {
  for path in "$device"/net/* "$device"/virtio*/net/*; do name_of "$path"; done
}

check_device() {
  [ -e "$device" ] || fail "there is no PCI device $pci; \`lspci -D\` lists them"
  grep -q ^0x02 "$device/class" || fail "PCI device $pci is not a NIC"
  driver=$(name_of "$device/driver")
  interface=$(interfaces_of_device)
  case $driver in
    '') ;;
    vfio-pci | *uio*)
      # shellcheck disable=SC2010
      ! ls -l /proc/[0-9]*/fd 2> /dev/null | grep -qE " /dev/(vfio/(noiommu-)?$(name_of "$device/iommu_group")|$(name_of "$device"/uio/uio*))\$" ||
        fail "$pci is in use: a program has opened it" ;;
    *)
      [ "$interface" ] || fail "$pci is in use: its interface is in another network namespace"
      [ "$(echo "$interface" | wc -l)" = 1 ] || fail "$pci has several interfaces: name one of them" ;;
  esac
}

# A link that is up can have users that are not visible here, such as a container's macvlan.
check_interface() {
  [ -e "/sys/class/net/$interface" ] || fail "there is no interface $interface; \`ip link\` lists them"
  address=$(ip -o address show dev "$interface" | awk '$4 !~ /^fe80:/ { print $4; exit }')
  [ -z "$address" ] || fail "$interface is in use: it has the address $address"
  for path in "/sys/class/net/$interface/master" "/sys/class/net/$interface"/upper_*; do
    [ ! -e "$path" ] || fail "$interface is in use: $(name_of "$path") depends on it"
  done
  ! ip link show dev "$interface" | grep -q prog/xdp || fail "$interface is in use: it has an XDP program"
  [ -z "$(ip link show dev "$interface" up)" ] || fail "$interface is up, so it may be in use. If it is not, run \`ip link set $interface down\`"
}

# Prints the commands that bring back what the programs, the namespace or a new binding change.
print_settings() {
  link=/sys/class/net/$interface
  flags=$(cat "$link/flags")
  set_link="ip link set dev $interface"
  echo "$set_link down; $set_link xdp off; $set_link mtu $(cat "$link/mtu"); $set_link txqueuelen $(cat "$link/tx_queue_len")"
  echo "grep -q $(cat "$link/address") $link/address || $set_link address $(cat "$link/address")"
  [ $((flags & 0x80)) != 0 ] || echo "$set_link arp on"
  [ $((flags & 0x200)) != 0 ] || echo "$set_link allmulticast off"
  ethtool -k "$interface" | awk -F ': ' -v to="$interface" '/: o[nf]+$/ { print "ethtool -K", to, $1, $2 }'
  for option in l g; do
    ethtool "-$option" "$interface" | awk -F ':[ \t]*' -v option="$option" -v to="$interface" '/^Current/ { now = 1 }
      now && /^(RX|TX|Combined):[ \t]*[0-9]/ { all = all " " tolower($1) " " $2 } END { if (all) print "ethtool -" toupper(option), to all }'
  done
  grep -H . /proc/sys/net/ipv[46]/conf/"$interface"/* | sed 's/\([^:]*\):\(.*\)/echo \2 > \1/'
}

bind() {
  [ ! -e "$device/driver" ] || echo "$pci" > "$device/driver/unbind"
  echo "$2" > "$device/driver_override"
  [ -z "$1" ] || echo "$pci" > "/sys/bus/pci/drivers/$1/bind"
}

add_hugepages() {
  pages=/sys/devices/system/node/node$(cat "$device/numa_node")/hugepages/hugepages-2048kB
  [ -e "$pages" ] || pages=/sys/kernel/mm/hugepages/hugepages-2048kB
  before=$(cat "$pages/nr_hugepages") || fail "this kernel has no hugepages of 2 MB"
  echo $((before + $1)) > "$pages/nr_hugepages"
  added_pages=$(($(cat "$pages/nr_hugepages") - before))
  [ "$(cat "$pages/free_hugepages")" -ge "$1" ] || fail "too little free memory for $(($1 * 2)) MB of hugepages"
}

# Tries a command for ten seconds.
await() {
  for _ in $(seq 100); do
    "$@" && return
    sleep 0.1
  done
  return 1
}

has_no_programs() { [ -z "$(ip netns pids "$space")" ]; }
has_interface() { [ "$(interfaces_of_device)" ]; }

return_nic() {
  if [ "$is_rebound" ]; then
    bind "$driver" "$override" || return
    [ "$interface" ] || return 0
    await has_interface || return
    udevadm settle --timeout 10 2> /dev/null
    [ -e "/sys/class/net/$interface" ] || ip link set dev "$(interfaces_of_device)" down name "$interface" || return
  elif [ "$is_taken" ]; then
    ip -n "$space" link set dev "$interface" netns $$ || return
  else
    return 0
  fi
  sh "$directory/settings" > /dev/null 2>&1 # a NIC refuses the settings that it lacks
  return 0
}

restore() {
  trap '' TERM
  [ -z "$waiter" ] || kill "$waiter" 2> /dev/null
  for signal in TERM KILL; do
    ip netns pids "$space" | xargs -r kill "-$signal" 2> /dev/null
    await has_no_programs && break
  done
  return_nic && is_restored=true || is_restored=false
  [ "$added_pages" = 0 ] || echo $(($(cat "$pages/nr_hugepages") - added_pages)) > "$pages/nr_hugepages"
  ip netns delete "$space"
  rm -rf "$directory"
  echo "{\"restored\": $is_restored}"
}

# One CPU of each core near the NIC.
list_cpus() {
  near=/sys/devices/system/node/node$(cat "$device/numa_node" 2> /dev/null)
  [ -e "$near" ] || near=/sys/devices/system/cpu
  sed 's/[-,].*//' "$near"/cpu[0-9]*/topology/thread_siblings_list | sort -nu | xargs | tr ' ' ,
}

[ "$(id -u)" = 0 ] || fail "the benchmark needs root"
for tool in ip ethtool timeout awk; do
  command -v $tool > /dev/null || fail "$tool is not installed"
done
case $nic in
  *:*) pci=$nic device=/sys/bus/pci/devices/$nic && check_device ;;
  *) interface=$nic device=/sys/class/net/$nic/device ;;
esac
! grep -qsvx 0 "$device/sriov_numvfs" || fail "$nic is in use: it has virtual functions"
[ -z "$interface" ] || check_interface

trap '' HUP INT PIPE
ip netns add "$space" || fail "another benchmark may be using $nic"
directory='' waiter=''
trap restore EXIT
trap exit TERM
directory=$(mktemp -d) && ip -n "$space" link set lo up || exit
echo "{\"directory\": \"$directory\", \"namespace\": \"$space\", \"cpus\": [$(list_cpus)]}"

order=$(timeout "$seconds" head -n 1) && [ "$order" ] || exit
[ -z "$interface" ] || print_settings > "$directory/settings" 2> /dev/null
[ -z "$pci" ] || add_hugepages "${order#* }"
if [ "${order% *}" = vfio-pci ]; then
  [ -e /sys/bus/pci/drivers/vfio-pci ] || modprobe vfio-pci || exit
  override=$(sed 's/(null)//' "$device/driver_override") is_rebound=yes
  bind vfio-pci vfio-pci || fail "vfio-pci does not take $pci; dmesg may say why"
elif [ "$interface" ]; then
  ip link set dev "$interface" netns "$space" && is_taken=yes || exit
fi
echo '{}'
exec 3<&0
timeout "$seconds" cat <&3 > /dev/null &
waiter=$!
wait
waiter=''
