#pragma once

#include <memory>

#include "admission/admission.h"

namespace mk::apiserver {

// A revision stores only the name of an image, so undoing a restart does not undo a push under that name.
// This plugin tells every client so, and refuses nothing.
std::unique_ptr<ValidatingPlugin> make_undone_push_warning(Cacher& cacher);

}  // namespace mk::apiserver
