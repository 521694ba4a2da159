#pragma once

#include <string>

#include "arguments/admission.h"
#include "mk/apiserver/access.h"

namespace mk::apiserver {

// Sets the CIS benchmark's values as defaults. Call it before the arguments are read, which override them.
// `admission` receives the plugins to enable unless they are disabled by name.
void set_cis_defaults(AuditOptions& audit, AccessOptions& access, AdmissionFlags& admission);

}  // namespace mk::apiserver
