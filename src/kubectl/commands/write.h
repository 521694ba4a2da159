#pragma once

#include "cluster/targets.h"
#include "commands/command.h"
#include "print/object_printer.h"

// What the commands that write have in common: --dry-run, -o, field managers and their messages.
namespace mk::kubectl {

// --dry-run: sets `target` to none, client or server, also for the deprecated boolean forms.
void bind_dry_run(Flags& flags, std::string& target);

struct WriteFlags {
  std::string dry_run = "none";       // none, client, server
  std::string validation = "strict";  // strict, warn, ignore (also true, false): what unknown fields are
  std::string field_manager;
  PrinterOptions printer;
  bool save_config = false;  // remembers the object for a later apply

  bool record = false;
  const std::string* command_line = nullptr;

  bool marks_dry_run = true;  // kubectl's patch and taint report a dry run without "(dry run)"

  // `manager`: the field manager unless --field-manager names another.
  void bind(Invocation& call, std::string manager);
  Result<void> check() const;  // after parsing
  bool client_only() const { return dry_run == "client"; }
  std::string query() const;  // "?fieldManager=...&dryRun=All"
  std::string validated_query()
      const;  // the same for whole objects: unknown fields are refused, as --validate says
  // With --record, adds the command line to an object or a merge patch as its change cause.
  void record_in(api::Json& object) const;

  // "pod/x created (server dry run)", or the object as -o says.
  Result<void> report(Io& io, const api::Json& object, std::string_view verb) const;
};

// POSTs and reports: what `create` and its kin do with an object they made.
Result<int> create_and_report(Invocation& call, const WriteFlags& flags, api::Json object,
                              const char* done = "created");

// `create KIND NAME [-- COMMAND]`: the flags that all kinds take, and what to do with the object.
struct Creation {
  explicit Creation(Invocation& call_) : call(call_) { flags.bind(call, "kubectl-create"); }
  Result<void> parse(bool takes_command = false);
  Result<int> send(api::Json object) const { return create_and_report(call, flags, std::move(object)); }

  Invocation& call;
  WriteFlags flags;
  std::string name;
  std::vector<std::string> command;
};

// The server's words without "Error from server (X): " and the like.
std::string bare_text(const Error& error);

// Applies a patch of the content type `kind` as the server would.
Result<api::Json> patch_locally(const api::Json& object, const api::Json& patch, std::string_view kind);

// --raw of create, replace and delete: sends the one file, if any, to the path and prints the answer.
Result<int> send_raw(Invocation& call, const char* method, const std::string& path, const FileFlags& files,
                     const std::string& dry_run);

// PATCHes one object. With --dry-run=client it only computes the result.
Result<api::Json> patch_object(Session& session, const Target& target, api::Json patch, std::string_view kind,
                               const WriteFlags& flags, const std::string& subresource = {});
inline constexpr const char* kStrategic = "application/strategic-merge-patch+json";
inline constexpr const char* kMerge = "application/merge-patch+json";
inline constexpr const char* kJsonPatch = "application/json-patch+json";

// "a=b" pairs; kInvalid names the bad one.
Result<std::vector<std::pair<std::string, std::string>>> parse_pairs(const std::vector<std::string>& words);
// "a=b,c=d" as an object.
Result<api::JsonObject> parse_map(const std::string& text);
// "80" is a number, "50%" and "http" are texts.
api::Json number_or_text(const std::string& word);

// Of a constant text.
api::Json constant_json(const char* text);

Result<std::string> exact_name(const Invocation& call);
api::Json named(const char* version, const char* kind, const std::string& name);
// The words after "--".
std::vector<std::string> take_command(Invocation& call);

}  // namespace mk::kubectl
