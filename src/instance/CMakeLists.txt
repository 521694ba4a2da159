mk_room(instance FLOOR 7 USES base rt api pki net netlink firewall client quorum podnetwork runtime volumes kubelet SMALL)
