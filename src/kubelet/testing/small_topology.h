#pragma once

#include "cpus/cpu_topology.h"

namespace mk::kubelet {

// Two sockets of two cores. The threads of core N are the CPUs N and N + 4.
inline CpuTopology two_socket_topology() {
  return {{{0, 1, 4, 5}, {2, 3, 6, 7}}, {{0, 1, 2, 3, 4, 5, 6, 7}}, {{0, 4}, {1, 5}, {2, 6}, {3, 7}}};
}

}  // namespace mk::kubelet
