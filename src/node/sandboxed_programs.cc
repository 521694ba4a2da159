#include "mk/node/sandboxed_programs.h"

#include "mk/dns/dns.h"
#include "mk/kubelet/archive_decoders.h"

namespace mk::node {

std::vector<const rt::SandboxedProgram*> sandboxed_programs() {
  return {&dns::kQueryServer, &kubelet::kDecompressor, &kubelet::kTarParser};
}

}  // namespace mk::node
