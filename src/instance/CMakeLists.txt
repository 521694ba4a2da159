mk_room(instance FLOOR 5 USES base rt api pki net netlink client quorum kubelet)
