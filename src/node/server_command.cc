#include <algorithm>
#include <cstdio>

#include "health/fault_notes.h"
#include "mk/base/block_pool.h"
#include "mk/base/log.h"
#include "mk/base/memory_charge.h"
#include "mk/base/process_memory.h"
#include "mk/base/user_namespace.h"
#include "mk/instance/server_files.h"
#include "mk/instance/witness_files.h"
#include "mk/membership/membership.h"
#include "mk/node/commands.h"
#include "mk/rootless/rootless.h"
#include "mk/snapshots/snapshots.h"
#include "removal.h"
#include "server.h"

// `mk server`: chooses what the flags ask for, and prepares the process for a server.
namespace mk::node {

int run_server(instance::Options options) {
  if (const auto kind = instance::check_server_kind(options.paths(), options.witness); !kind.ok()) {
    std::fprintf(stderr, "mk server: %s\n", kind.error().message().c_str());
    return 2;
  }
  publish_faults();
  if (options.witness) return membership::run_witness(std::move(options));
  if (options.cluster_reset) return snapshots::reset_cluster(std::move(options));
  if (!options.cluster_reset_restore_path.empty()) {
    std::fputs("mk: --cluster-reset-restore-path needs --cluster-reset\n", stderr);
    return 2;
  }
  if (is_rootless()) rootless::move_bind_address_to_host(options);
  if (options.debug) Log::set_level(LogLevel::kDebug);
  if (options.memory_limit == 0) options.memory_limit = memory_capacity();
  set_memory_limit(options.memory_limit);
  // The API keeps every object in memory, as small as the disk has it; what is known of each takes twice as
  // much.
  const std::string store = instance::store_dir(options);
  // The pool leaves most of a 32-bit address space to malloc.
  const std::size_t pool =
      std::min<std::uint64_t>({options.memory_limit, SIZE_MAX / 8, std::uint64_t{16} << 30});
  block_pool::reserve(
      pool, std::min<std::uint64_t>(3 * (instance::state_size(store).value_or(0) + instance::log_size(store)),
                                    pool / 2));
  return run_unless_removed(options,
                            [&](instance::Process& process) { return make_server_role(process, options); });
}

}  // namespace mk::node
