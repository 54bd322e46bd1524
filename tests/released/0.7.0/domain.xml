<!-- A domain with every attribute that libvirt's hook reads. tests/lab/test_scripts.py gives it to the hook. -->
<domain type="kvm">
  <name>guest</name>
  <metadata>
    <ananta:vm xmlns:ananta="urn:ananta:libvirt:1">
      <ananta:dip address="10.1.1.40" mac="02:a0:05:01:28:00" dns="192.0.2.53" gateway="10.1.1.1/24" tenant="shop" groups="front"
                  egress-pps="50000" egress-bps="100000000"/>
      <ananta:dip address="2001:db8:1:1::40" via="10.1.1.140"/>
    </ananta:vm>
  </metadata>
  <devices>
    <interface type="ethernet">
      <mac address="02:a0:05:01:28:00"/>
      <target dev="vnet40"/>
    </interface>
  </devices>
</domain>
