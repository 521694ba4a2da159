#pragma once

#include <string>

#include "mk/api/json.h"
#include "mk/api/types.h"

// Takes secrets out of what is given to a helper.
namespace mk::cmd {

// Keeps the structure of the object, and the texts that a list names as harmless, which go through
// redact_text(). Of every other text only the length stays.
void redact_object(const api::Gvk& gvk, api::Json& object);

// Private keys, tokens, passwords in URLs, and what follows "password=" and its like.
std::string redact_text(std::string text);

}  // namespace mk::cmd
