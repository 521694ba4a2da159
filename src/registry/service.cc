#include <algorithm>

#include "mk/api/record.h"
#include "mk/api/resource.h"
#include "mk/base/files.h"
#include "mk/base/log.h"
#include "mk/base/strings.h"
#include "mk/client/connection.h"
#include "mk/host/digest.h"
#include "mk/kubelet/image_commands.h"
#include "mk/registry/registry.h"
#include "mk/rt/all.h"
#include "names.h"
#include "replica.h"

namespace mk::registry {
namespace {

using apiserver::OperationCall;

constexpr std::size_t kUploadedBlobsMax = 10'000;

// What the other servers have answered to a request for a copy.
struct Copies {
  bool are_running = false;
  std::string earlier_release;  // the address of a server that does not know the request
  std::vector<std::string> warnings;
};

class RegistryService : public Service {
 public:
  explicit RegistryService(Server server) : server_(std::move(server)) {}

  void start() override { replica_.start(); }
  rt::Task<> stop() override { return replica_.stop(); }
  rt::Task<Result<api::Json>> operate(OperationCall call) override;

 private:
  rt::Task<Result<api::Json>> begin_upload(api::Json request);
  rt::Task<Result<api::Json>> take_piece(std::vector<std::string> path, std::string bytes);
  rt::Task<Result<api::Json>> give_name(std::string name, OperationCall call);
  rt::Task<Result<api::Json>> ask_for_copy(std::string address, std::string request);
  rt::Task<> note_copy(std::string address, std::string request, Copies& copies);
  rt::Task<Result<api::Json>> make_copy(api::Json request);
  rt::Task<Result<api::Json>> send_blob(std::string digest, OperationCall call);

  const Server server_;
  Replica replica_{server_};
};

rt::Task<Result<api::Json>> RegistryService::begin_upload(api::Json request) {
  MK_CO_ASSIGN(auto blobs,
               api::record::decode<std::vector<runtime::PushedBlob>>(api::list(request, "blobs")));
  if (blobs.size() > kUploadedBlobsMax)
    co_return Error(Reason::kInvalid, "an image has more than 10,000 blobs");
  if (blobs.empty()) co_return api::Json(api::JsonObject());  // The client only tests its access.
  MK_CO_ASSIGN(const auto nodes,
               co_await server_.admin.list(api::resources::kNodes, "", client::ListOptions()));
  MK_CO_ASSIGN(const auto warnings, check_nodes(nodes.items, api::strings(request, "platforms")));
  MK_CO_ASSIGN(const auto offsets, co_await replica_.reserve(std::move(blobs)));
  co_return api::Json(
      api::JsonObject{{"offsets", api::record::encode(offsets)}, {"warnings", api::texts(warnings)}});
}

rt::Task<Result<api::Json>> RegistryService::take_piece(std::vector<std::string> path, std::string bytes) {
  runtime::PushedBlob blob{path.at(1), parse_int(path.at(2)).value_or(-1)};
  MK_CO_TRY(co_await replica_.append(std::move(blob), parse_int(path.at(3)).value_or(-1), std::move(bytes)));
  co_return api::Json(api::JsonObject());
}

rt::Task<Result<api::Json>> RegistryService::ask_for_copy(std::string address, std::string request) {
  net::ClientOptions options = server_.connection();
  options.base_url = "https://" + address;
  options.connect_timeout = std::chrono::seconds(5);
  options.request_timeout = std::chrono::seconds(20);
  MK_CO_ASSIGN(const auto http, net::make_http_client(server_.loop, server_.clock, std::move(options),
                                                      {limits::kNodeResponse, "the registry"}));
  net::Request question("POST", std::string(runtime::kPushPath) + "/copies");
  question.body = std::move(request);
  MK_CO_ASSIGN(const std::string answer, co_await client::body_of(*http, std::move(question)));
  co_return api::parse_json(answer, {limits::kNodeResponse, "the registry"});
}

rt::Task<> RegistryService::note_copy(std::string address, std::string request, Copies& copies) {
  const auto answer = co_await ask_for_copy(address, std::move(request));
  if (!answer.ok() && answer.error().is(Reason::kNotFound)) copies.earlier_release = address;
  const std::string error = answer.ok() ? std::string(api::str(*answer, "error")) : answer.error().message();
  if (!error.empty())
    copies.warnings.push_back("the server " + address +
                              " does not have the image yet, and keeps trying: " + error);
  else if (!api::flag(*answer, "done"))
    copies.are_running = true;
}

rt::Task<Result<api::Json>> RegistryService::give_name(std::string name, OperationCall call) {
  MK_CO_ASSIGN(const runtime::Reference reference, runtime::parse_reference(name));
  if (!reference.digest.empty()) co_return Error(Reason::kInvalid, "a pushed name has a tag, and no digest");
  auto image = co_await replica_.examine(api::strings(call.body, "manifests"));
  if (!image.ok())
    co_return image.error().is(Reason::kNotFound) ? Error(Reason::kConflict, image.error().message())
                                                  : image.error();
  Copies copies;
  std::vector<rt::Task<>> requests;
  for (std::string& address : server_.other_servers())
    requests.push_back(note_copy(std::move(address), api::to_json(call.body), copies));
  co_await rt::all(std::move(requests));
  // Such a server would tell its nodes that no image is pushed.
  if (!copies.earlier_release.empty())
    co_return Error(Reason::kInvalid, "the server " + copies.earlier_release +
                                          " runs an earlier release of mk; upgrade it first");
  if (copies.are_running) co_return api::Json(api::JsonObject{{"copying", true}});
  image->image = runtime::pushed_name(reference).tagged();
  image->user = call.user;
  image->time = rt::format_time(server_.clock.now());
  MK_CO_TRY(co_await write_name(server_.admin, *image, api::flag(call.body, "revert")));
  Log("node").info("image pushed", "image", image->image, "digest", image->manifests.front(), "user",
                   call.user);
  co_return api::Json(
      api::JsonObject{{"image", api::record::encode(*image)}, {"warnings", api::texts(copies.warnings)}});
}

rt::Task<Result<api::Json>> RegistryService::make_copy(api::Json request) {
  auto manifests = api::strings(request, "manifests");
  MK_CO_TRY(runtime::check_manifest_digests(manifests));
  const auto outcome = co_await replica_.request_copy(std::move(manifests));
  co_return api::Json(api::JsonObject{
      {"done", outcome.has_value()}, {"error", outcome && !outcome->ok() ? outcome->error().message() : ""}});
}

// Many roles may GET every path, and a pod's status shows the digest.
rt::Task<Result<api::Json>> RegistryService::send_blob(std::string digest, OperationCall call) {
  if (std::ranges::count(call.groups, "system:nodes") + std::ranges::count(call.groups, "system:masters") ==
      0)
    co_return Error(Reason::kForbidden, "only nodes and servers may read pushed images");
  if (!host::valid_digest(digest) || !file_exists(replica_.path(digest)))
    co_return Error(Reason::kNotFound, "this server lacks that blob");
  runtime::PackedFile file{replica_.path(digest), digest, "application/octet-stream"};
  MK_CO_TRY(co_await kubelet::send_packed_file(server_.pool, call.exchange, std::move(file)));
  co_return api::Json();
}

rt::Task<Result<api::Json>> RegistryService::operate(OperationCall call) {
  const auto parts = split(call.rest, '/');
  std::vector<std::string> path(parts.begin(), parts.end());
  const std::string route = call.method + " " + (path.empty() ? "" : path.front());
  if (route == "POST uploads" && path.size() == 1) co_return co_await begin_upload(std::move(call.body));
  if (route == "PUT uploads" && path.size() == 4)
    co_return co_await take_piece(std::move(path), call.exchange->request().body);
  if (route == "PUT names" && path.size() > 1)
    co_return co_await give_name(join({path.begin() + 1, path.end()}, "/"), std::move(call));
  if (route == "POST copies" && path.size() == 1) co_return co_await make_copy(std::move(call.body));
  if (route == "GET v2") co_return co_await send_blob(path.back(), std::move(call));
  co_return Error(Reason::kNotFound, "no such path");
}

}  // namespace

std::unique_ptr<Service> make_service(Server server) {
  return std::make_unique<RegistryService>(std::move(server));
}

rt::Task<Result<api::Json>> operate(Service* service, apiserver::OperationCall call) {
  if (service == nullptr) co_return Error(Reason::kServiceUnavailable, "the server is starting");
  co_return co_await service->operate(std::move(call));
}

}  // namespace mk::registry
