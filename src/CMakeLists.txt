# floor 0
add_subdirectory(base)
# floor 1
add_subdirectory(rt)
add_subdirectory(api)
add_subdirectory(pki)
# floor 2
add_subdirectory(cel)
add_subdirectory(store)
add_subdirectory(net)
add_subdirectory(netlink)
add_subdirectory(compat)
add_subdirectory(policyrules)
add_subdirectory(host)
add_subdirectory(history)
# floor 3
add_subdirectory(doctor)
add_subdirectory(quorum)
add_subdirectory(client)
add_subdirectory(firewall)
add_subdirectory(restic)
add_subdirectory(volumes)
# floor 4
add_subdirectory(apiserver)
add_subdirectory(controller)
add_subdirectory(scheduler)
add_subdirectory(podnetwork)
add_subdirectory(proxy)
add_subdirectory(networkpolicy)
add_subdirectory(dns)
add_subdirectory(kubectl)
add_subdirectory(console)
add_subdirectory(upgrade)
add_subdirectory(mirror)
add_subdirectory(alerts)
add_subdirectory(compose)
# floor 5
add_subdirectory(runtime)
add_subdirectory(gateway)
# floor 6
add_subdirectory(kubelet)
# floor 7
add_subdirectory(instance)
add_subdirectory(registry)
# floor 8
add_subdirectory(snapshots)
add_subdirectory(preflight)
# floor 9
add_subdirectory(migration)
add_subdirectory(backup)
add_subdirectory(rootless)
add_subdirectory(membership)
# floor 10
add_subdirectory(credentials)
# floor 11
add_subdirectory(node)
# floor 12
add_subdirectory(cmd)
