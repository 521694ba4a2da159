#include <fmt/format.h>

#include <dirent.h>
#include <sys/stat.h>

#include <algorithm>
#include <cstdlib>

#include "cli/duration.h"

#include "commands/commands.h"
#include "commands/deletion.h"
#include "commands/write.h"
#include "mk/base/files.h"
#include "mk/base/strings.h"
#include "mk/base/sys.h"
#include "mk/base/utf8.h"
#include "mk/pki/certificate.h"
#include "patch/three_way.h"
#include "print/go_json.h"

namespace mk::kubectl {

using api::Json;
using api::JsonArray;
using api::JsonObject;

namespace {

bool is_key(std::string_view name) {
  return !name.empty() && name != "." && name != ".." &&
         name.find_first_not_of("abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_.") ==
             std::string_view::npos;
}

struct DataFlags {
  std::vector<std::string> literals, files, env_files;
  void bind(Flags& flags) {
    flags.array("from-literal", 0, literals)
        .array("from-file", 0, files)
        .array("from-env-file", 0, env_files);
  }

  Result<std::vector<std::pair<std::string, std::string>>> read() const {
    std::vector<std::pair<std::string, std::string>> out;
    for (const auto& word : literals) {
      const auto equals = word.find('=');
      if (equals == 0 || equals == std::string::npos)
        return usage_error("invalid literal source {}, expected key=value", word);
      std::string value = word.substr(equals + 1);
      if (value.size() >= 2 && (value[0] == '"' || value[0] == '\'') && value.back() == value[0])
        value = value.substr(1, value.size() - 2);
      out.emplace_back(word.substr(0, equals), std::move(value));
    }
    for (const auto& word : files) MK_TRY(add_file(word, out));
    for (const auto& path : env_files) MK_TRY(add_variables(path, out));
    return out;
  }

 private:
  // Lines of NAME=value; a name alone takes its value from the environment.
  static Result<void> add_variables(const std::string& path,
                                    std::vector<std::pair<std::string, std::string>>& out) {
    MK_ASSIGN(const std::string text, read_file(path));
    for (std::string_view line : split(without_byte_order_mark(text), '\n')) {
      if (line.ends_with('\r')) line.remove_suffix(1);
      line.remove_prefix(std::min(line.find_first_not_of(" \t"), line.size()));
      if (line.empty() || line[0] == '#') continue;
      const auto equals = line.find('=');
      const std::string name(trim(line.substr(0, equals)));
      if (!is_key(name)) return usage_error("\"{}\" is not a valid key name", name);
      if (equals != std::string_view::npos) {
        out.emplace_back(name, line.substr(equals + 1));
        continue;
      }
      const char* inherited = has_nul(name) ? nullptr : std::getenv(c_string(name));
      out.emplace_back(name, inherited != nullptr ? inherited : "");
    }
    return ok();
  }

  static Result<void> add_file(const std::string& word,
                               std::vector<std::pair<std::string, std::string>>& out) {
    const auto equals = word.find('=');
    const std::string path = equals == std::string::npos ? word : word.substr(equals + 1);
    struct stat info {};
    if (sys::stat(path, &info) != 0) return usage_error("error reading {}: no such file or directory", path);
    std::vector<std::pair<std::string, std::string>> sources;
    if (!S_ISDIR(info.st_mode)) {
      sources.emplace_back(
          equals == std::string::npos ? path.substr(path.rfind('/') + 1) : word.substr(0, equals), path);
    } else if (DIR* dir = sys::opendir(path)) {
      while (const dirent* entry = ::readdir(dir)) {
        struct stat file {};
        const std::string full = path + "/" + entry->d_name;
        if (sys::stat(full, &file) == 0 && S_ISREG(file.st_mode)) sources.emplace_back(entry->d_name, full);
      }
      ::closedir(dir);
      std::sort(sources.begin(), sources.end());
    }
    for (const auto& [key, file] : sources) {
      if (!is_key(key))
        return usage_error(
            "\"{}\" is not a valid key name: a valid config key must consist of alphanumeric "
            "characters, '-', '_' or '.'",
            key);
      MK_ASSIGN(std::string content, read_file(file));
      out.emplace_back(key, std::move(content));
    }
    return ok();
  }
};

bool is_utf8(std::string_view text) {
  for (std::size_t i = 0; i < text.size();) {
    const auto c = static_cast<unsigned char>(text[i]);
    const std::size_t length = c < 0x80 ? 1 : (c >> 5) == 6 ? 2 : (c >> 4) == 14 ? 3 : (c >> 3) == 30 ? 4 : 0;
    if (length == 0 || i + length > text.size()) return false;
    for (std::size_t k = 1; k < length; ++k) {
      if ((static_cast<unsigned char>(text[i + k]) & 0xc0) != 0x80) return false;
    }
    i += length;
  }
  return true;
}

// --append-hash: the name gets a suffix that depends on the content. Vowels are avoided, as in kubectl.
void append_content_hash(Json& object) {
  const std::string name(api::str(object, "metadata.name"));
  JsonObject content{{"name", api::text(name)}, {"data", api::object(object, "data")}};
  if (api::str(object, "kind") == "Secret") content["type"] = "";
  for (const char* key : {"kind", "type", "binaryData"})
    if (const Json* value = api::find(object, key)) content[key] = *value;
  std::string hash = pki::sha256_hex(spell_like_go(api::to_json(sort_keys(content)))).substr(0, 10);
  for (char& c : hash)
    if (const auto at = std::string_view("013ae").find(c); at != std::string_view::npos) c = "ghkmt"[at];
  api::set(object, "metadata.name", api::text(name + "-" + hash));
}

// An exported object has the annotation of its last apply, which must not outlive the edit of that export.
void update_annotations(Json& object, const WriteFlags& flags) {
  if (flags.save_config || !last_applied_of(object).is_null()) object = with_last_applied(object);
  flags.record_in(object);
}

Result<int> create_from_files(Invocation& call, const FileFlags& files, const WriteFlags& flags,
                              const std::string& selector) {
  MK_ASSIGN(auto documents, read_documents(files, call.io, &call.left_out));
  MK_TRY(keep_selected(documents, selector));
  if (documents.empty()) return usage_error("no objects passed to create");
  int code = 0;
  for (auto& document : documents) {
    auto session = call.connect();
    auto target = session.ok() ? target_of(**session, document.object, document.source)
                               : Result<Target>(session.error());
    update_annotations(document.object, flags);
    if (flags.client_only()) {  // A client dry run also works without a server.
      MK_TRY(flags.report(call.io, document.object, "created"));
      continue;
    }
    if (!session) return std::move(session).error();
    if (!target) {
      call.left_out.push_back(std::move(target).error());
      continue;
    }
    target->name.clear();
    auto made = (*session)->create(target->path() + flags.validated_query(), document.object);
    if (made.ok()) {
      MK_TRY(flags.report(call.io, *made, "created"));
      continue;
    }
    std::string text = error_text(made.error());
    const auto colon = text.find("): ");
    if (text.substr(0, 17) == "Error from server" && colon != std::string::npos)
      text.insert(colon + 3, fmt::format("error when creating \"{}\": ", document.source));
    call.io.err << text << "\n";
    code = 1;
  }
  return code;
}

}  // namespace

Result<int> run_create(Invocation& call) {
  FileFlags files;
  WriteFlags flags;
  std::string raw, selector;
  files.bind(call.flags);
  files.are_manifests = true;
  flags.bind(call, "kubectl-create");
  call.flags.text("raw", 0, raw).text("selector", 'l', selector);
  MK_TRY(call.parse());
  MK_TRY(flags.check());
  if (!call.words.empty()) return usage_error("unknown command \"{}\" for \"kubectl create\"", call.words[0]);
  if (files.empty()) return usage_error("must specify one of -f and -k");
  if (!raw.empty()) return send_raw(call, "POST", raw, files, flags.dry_run);
  return create_from_files(call, files, flags, selector);
}

namespace {

// replace --force: the old object goes first, for good.
Result<Json> replace_by_force(Invocation& call, Session& session, const Target& target,
                              const WriteFlags& flags, const DeletionFlags& deletion, const Json& object) {
  MK_TRY(check_can_create(session, target.collection() + flags.validated_query(), object));
  const auto gone = deletion.delete_and_wait(session, target);
  if (!gone.ok() && !gone.error().is(Reason::kNotFound)) return gone.error();
  if (gone.ok() && flags.printer.output.empty())
    call.io.out << fmt::format("{} \"{}\" deleted{}\n", singular_name(*target.resource), target.name,
                               target.ns.empty() ? "" : fmt::format(" from {} namespace", target.ns));
  auto made = session.create(target.collection() + flags.validated_query(), object);
  if (!made.ok() && gone.ok()) call.io.err << save_lost_object(object) << "\n";
  return made;
}

}  // namespace

Result<int> run_replace(Invocation& call) {
  FileFlags files;
  WriteFlags flags;
  DeletionFlags deletion;
  std::string raw, subresource;
  files.bind(call.flags);
  files.are_manifests = true;
  flags.bind(call, "kubectl-replace");
  deletion.bind(call.flags);
  call.flags.text("raw", 0, raw).text("subresource", 0, subresource);
  MK_TRY(call.parse());
  MK_TRY(flags.check());
  if (files.empty()) return usage_error("must specify one of -f and -k");
  MK_TRY(deletion.check());
  const bool force = deletion.force;
  if (!force && deletion.grace_period >= 0) return usage_error("--grace-period must have --force specified");
  if (!force && deletion.timeout != "0s") return usage_error("--timeout must have --force specified");
  if (deletion.grace_period < 0) deletion.grace_period = 0;
  if (!raw.empty()) return send_raw(call, "PUT", raw, files, flags.dry_run);
  if (force && flags.dry_run != "none") return usage_error("--dry-run can not be used when --force is set");
  MK_ASSIGN(Session * session, call.connect());
  MK_ASSIGN(auto documents, read_documents(files, call.io, &call.left_out));
  for (auto& document : documents) {
    auto target = target_of(*session, document.object, document.source);
    update_annotations(document.object, flags);
    auto made =
        !target.ok()          ? Result<Json>(std::move(target).error())
        : flags.client_only() ? Result<Json>(document.object)
        : force               ? replace_by_force(call, *session, *target, flags, deletion, document.object)
                : session->send("PUT", target->path(subresource) + flags.validated_query(), document.object);
    if (made.ok()) {
      MK_TRY(flags.report(call.io, *made, "replaced"));
    } else {
      call.left_out.push_back(std::move(made).error());
    }
  }
  return 0;
}

Result<int> run_create_namespace(Invocation& call) {
  Creation create(call);
  MK_TRY(create.parse());
  return create.send(named("v1", "Namespace", create.name));
}

Result<int> run_create_service_account(Invocation& call) {
  Creation create(call);
  MK_TRY(create.parse());
  return create.send(named("v1", "ServiceAccount", create.name));
}

Result<int> run_create_configmap(Invocation& call) {
  Creation create(call);
  DataFlags source;
  bool hashed = false;
  call.flags.boolean("append-hash", 0, hashed);
  source.bind(call.flags);
  MK_TRY(create.parse());
  MK_ASSIGN(const auto pairs, source.read());
  JsonObject data, binary;
  for (const auto& [key, value] : pairs) {
    if (data.contains(key) || binary.contains(key))
      return usage_error(
          "cannot add key \"{}\", another key by that name already exists in Data for ConfigMap \"{}\"", key,
          create.name);
    if (is_utf8(value))
      data[key] = api::text(value);
    else
      binary[key] = api::text(base64_encode(value));
  }
  Json object = named("v1", "ConfigMap", create.name);
  if (!data.empty()) object.as_object()["data"] = std::move(data);
  if (!binary.empty()) object.as_object()["binaryData"] = std::move(binary);
  if (hashed) append_content_hash(object);
  return create.send(std::move(object));
}

namespace {

// What `docker login` would write.
std::string registry_login(const std::string& server, const std::string& user, const std::string& password,
                           const std::string& email) {
  JsonObject login{{"username", api::text(user)}, {"password", api::text(password)}};
  if (!email.empty()) login["email"] = api::text(email);
  login["auth"] = api::text(base64_encode(user + ":" + password));
  return api::to_json(Json(JsonObject{{"auths", JsonObject{{server, std::move(login)}}}}));
}

}  // namespace

Result<int> run_create_secret(Invocation& call) {
  Creation create(call);
  DataFlags source;
  std::string type, cert, key, user, password, email, server = "https://index.docker.io/v1/";
  bool hashed = false;
  call.flags.boolean("append-hash", 0, hashed);
  const bool tls = call.path.ends_with("tls"), registry = call.path.ends_with("docker-registry");
  if (tls) {
    call.flags.text("cert", 0, cert).text("key", 0, key);
  } else if (registry) {
    call.flags.array("from-file", 0, source.files)
        .text("docker-server", 0, server)
        .text("docker-username", 0, user)
        .text("docker-password", 0, password)
        .text("docker-email", 0, email);
  } else {
    source.bind(call.flags);
    call.flags.text("type", 0, type);
  }
  MK_TRY(create.parse());
  if (tls) {
    if (cert.empty() || key.empty()) return usage_error("key and cert must be specified");
    type = "kubernetes.io/tls";
    source.files = {"tls.crt=" + cert, "tls.key=" + key};
  }
  constexpr const char* kLoginKey = ".dockerconfigjson";
  if (registry) {
    type = "kubernetes.io/dockerconfigjson";
    for (auto& file : source.files)
      if (file.find('=') == std::string::npos) file = std::string(kLoginKey) + "=" + file;
    if (source.files.empty() && (user.empty() || password.empty() || server.empty()))
      return usage_error(
          "either --from-file or the combination of --docker-username, --docker-password and --docker-server "
          "is "
          "required");
  }
  MK_ASSIGN(auto pairs, source.read());
  if (registry && pairs.empty()) pairs.emplace_back(kLoginKey, registry_login(server, user, password, email));
  JsonObject data;
  for (const auto& [field, value] : pairs) data[field] = api::text(base64_encode(value));
  Json object = named("v1", "Secret", create.name);
  if (!data.empty()) object.as_object()["data"] = std::move(data);
  if (!type.empty()) object.as_object()["type"] = api::text(type);
  if (hashed) append_content_hash(object);
  return create.send(std::move(object));
}

namespace {

// "registry/path/app:1@sha256:..." -> "app": what containers of `create deployment` are called.
std::string container_name(std::string_view image) {
  image = image.substr(image.rfind('/') + 1);
  return std::string(image.substr(0, image.find_first_of(":@")));
}

}  // namespace

Result<int> run_create_deployment(Invocation& call) {
  Creation create(call);
  std::vector<std::string> images;
  std::int64_t replicas = 1, port = -1;
  call.flags.list("image", 0, images).number("replicas", 'r', replicas).number("port", 0, port);
  MK_TRY(create.parse(true));
  const std::string& name = create.name;
  if (images.empty()) return usage_error("required flag(s) \"image\" not set");
  if (images.size() > 1 && !create.command.empty())
    return usage_error("cannot specify multiple --image options and command");
  JsonArray containers;
  const JsonArray arguments = api::texts(create.command);
  for (const auto& image : images) {
    JsonObject container{{"image", api::text(image)}, {"name", api::text(container_name(image))}};
    if (!arguments.empty()) container["command"] = arguments;
    if (port >= 0) container["ports"] = JsonArray{JsonObject{{"containerPort", port}}};
    containers.push_back(std::move(container));
  }
  const JsonObject labels{{"app", api::text(name)}};
  Json object = named("apps/v1", "Deployment", name);
  api::set(object, "metadata.labels", labels);
  api::set(object, "spec.replicas", replicas);
  api::set(object, "spec.selector.matchLabels", labels);
  api::set(object, "spec.template.metadata.labels", labels);
  api::set(object, "spec.template.spec.containers", std::move(containers));
  return create.send(std::move(object));
}

Result<int> run_create_token(Invocation& call) {
  std::vector<std::string> audiences;
  std::string duration = "0", bound_kind, bound_name, bound_uid;
  PrinterOptions options;
  options.bind(call.flags);
  call.flags.list("audience", 0, audiences)
      .text("duration", 0, duration)
      .text("bound-object-kind", 0, bound_kind)
      .text("bound-object-name", 0, bound_name)
      .text("bound-object-uid", 0, bound_uid);
  MK_TRY(call.parse());
  MK_ASSIGN(const std::string name, exact_name(call));
  MK_ASSIGN(const auto lifetime, parse_duration(duration));
  MK_ASSIGN(Session * session, call.connect());
  Json request(JsonObject{
      {"apiVersion", "authentication.k8s.io/v1"}, {"kind", "TokenRequest"}, {"spec", JsonObject{}}});
  if (!audiences.empty()) api::set(request, "spec.audiences", api::texts(audiences));
  if (bound_kind.empty() && !(bound_name + bound_uid).empty())
    return usage_error("--bound-object-{} can only be set if --bound-object-kind is provided",
                       bound_name.empty() ? "uid" : "name");
  if (!bound_kind.empty() && bound_name.empty())
    return usage_error("--bound-object-name is required if --bound-object-kind is provided");
  if (!bound_kind.empty())
    api::set(request, "spec.boundObjectRef",
             JsonObject{{"apiVersion", "v1"},
                        {"kind", api::text(bound_kind)},
                        {"name", api::text(bound_name)},
                        {"uid", api::text(bound_uid)}});
  if (lifetime.count() > 0)
    api::set(request, "spec.expirationSeconds",
             std::chrono::duration_cast<std::chrono::seconds>(lifetime).count());
  const std::string path =
      "/api/v1/namespaces/" + url_encode(session->ns()) + "/serviceaccounts/" + url_encode(name) + "/token";
  MK_ASSIGN(const Json answer, session->send("POST", path, request));
  MK_ASSIGN(auto printer, make_printer(options));
  if (printer)
    MK_TRY(printer->print(answer, call.io.out));
  else
    call.io.out << api::str(answer, "status.token") << "\n";
  return 0;
}

}  // namespace mk::kubectl
