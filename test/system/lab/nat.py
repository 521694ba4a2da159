"""Hosts in private networks, each behind a router of its own on the laboratory's LAN."""

from lab.host import run


def put_behind_router(lab, host, network, one_to_one=False):
    """Gives the host the address NETWORK.10, and returns its router, whose address is the host's external one.

    A one-to-one router passes all ports to the host, as a cloud does. Any other admits only answers, and gives each flow a
    random port, so that two hosts behind such routers cannot reach each other.
    """
    router = lab.host("router")
    host.address = f"{network}.10"
    host.addresses = [host.address]
    host.run("ip", "link", "delete", "eth0")
    run("ip", "link", "add", "inside", "netns", str(router.first_pid), "type", "veth", "peer", "name", "eth0", "netns",
        str(host.first_pid))
    host.run("sh", "-ec", f"ip addr add {host.address}/24 dev eth0; ip link set eth0 up; ip route add default via {network}.1")
    translation = (f"iptables -t nat -A PREROUTING -i eth0 -d {router.address} -j DNAT --to-destination {host.address}"
                   if one_to_one else "iptables -A INPUT -i eth0 -j DROP")
    router.run("sh", "-ec", f"""
        ip addr add {network}.1/24 dev inside; ip link set inside up
        echo 1 > /proc/sys/net/ipv4/ip_forward
        {translation}
        iptables -t nat -A POSTROUTING -o eth0 -j MASQUERADE {"" if one_to_one else "--random"}
        iptables -A FORWARD -i eth0 ! -s {lab.NETWORK}.1 -m conntrack ! --ctstate ESTABLISHED,RELATED,DNAT -j DROP""")
    return router
