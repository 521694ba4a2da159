mk_room(instance FLOOR 7 USES base rt api pki net netlink client quorum podnetwork runtime volumes kubelet SMALL)
