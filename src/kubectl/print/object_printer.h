#pragma once

#include <memory>
#include <ostream>
#include <string>

#include "cli/flags.h"
#include "mk/api/json.h"
#include "mk/api/resource.h"
#include "mk/api/sort_keys.h"
#include "print/jsonpath.h"
#include "print/tab_writer.h"

namespace mk::kubectl {

// -o json|yaml|name|jsonpath=...|go-template=...|custom-columns=...: prints objects one after the other.
class ObjectPrinter {
 public:
  virtual ~ObjectPrinter() = default;
  virtual Result<void> print(const api::Json& object, std::ostream& out) = 0;
};

struct PrinterOptions {
  std::string output;         // as given to -o
  std::string template_text;  // --template: what -o says without "="
  bool no_headers = false, show_managed_fields = false, allow_missing_keys = true;

  void bind(Flags& flags);
};

// nullptr for "" and "wide": a table. `unable to match a printer suitable for the output format "x"`
// otherwise.
Result<std::unique_ptr<ObjectPrinter>> make_printer(const PrinterOptions& options);

// Keys in order, as Go prints maps.
using api::sort_keys;
// The kind "List" that `-o json` prints for several objects.
api::Json make_list(api::JsonArray items);
// "deployment.apps/x" from an object's apiVersion and kind.
std::string type_and_name(const api::Json& object);

}  // namespace mk::kubectl
