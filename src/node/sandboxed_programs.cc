#include "mk/node/sandboxed_programs.h"

#include "mk/dns/dns.h"
#include "mk/runtime/archive_decoders.h"

namespace mk::node {

std::vector<const rt::SandboxedProgram*> sandboxed_programs() {
  return {&dns::kQueryServer, &dns::kMulticastResponder, &runtime::kDecompressor, &runtime::kTarParser};
}

}  // namespace mk::node
