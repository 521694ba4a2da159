#include "names.h"

#include <fmt/core.h>

#include <algorithm>
#include <set>

#include "mk/api/record.h"
#include "mk/api/resource.h"
#include "mk/api/views/corev1.h"
#include "mk/base/strings.h"

namespace mk::registry {
namespace {

std::string some_of(const std::vector<std::string>& nodes) {
  return nodes.size() == 1 ? "node " + nodes.front()
                           : fmt::format("node {} and {} more", nodes.front(), nodes.size() - 1);
}

}  // namespace

rt::Task<Result<std::vector<runtime::PushedImage>>> list_names(client::Client& admin) {
  MK_CO_ASSIGN(const auto listed, co_await admin.list(runtime::kPushedImages, "", client::ListOptions()));
  std::vector<runtime::PushedImage> out;
  for (const api::Object& each : listed.items) {
    auto image = runtime::read_pushed_image(each);
    if (!image.ok()) co_return std::move(image).error().wrap(fmt::format("the PushedImage {}", each.name()));
    out.push_back(std::move(*image));
  }
  co_return out;
}

rt::Task<Result<void>> write_name(client::Client& admin, runtime::PushedImage image) {
  const std::string name = runtime::pushed_object_name(image.image);
  MK_CO_ASSIGN(const auto listed, co_await admin.list(runtime::kPushedImages, "", client::ListOptions()));
  if (listed.items.size() >= runtime::kPushedImagesMax &&
      std::ranges::count(listed.items, name, &api::Object::name) == 0)
    co_return Error(Reason::kInvalid,
                    fmt::format("the cluster has {} pushed names, which is the limit; remove some with `mk "
                                "images remove`",
                                runtime::kPushedImagesMax));
  client::WriteOptions options;
  options.force = true;
  api::Json object = api::JsonObject{{"apiVersion", "images.mk.io/v1"},
                                     {"kind", "PushedImage"},
                                     {"metadata", api::JsonObject{{"name", name}}},
                                     {"spec", api::record::encode(image)}};
  MK_CO_TRY(co_await admin.patch(runtime::kPushedImages, api::Key("", name), "", client::PatchType::kApply,
                                 std::move(object), options));
  co_return ok();
}

rt::Task<Result<std::string>> keep_replaced(client::Client& admin, runtime::PushedImage next) {
  constexpr std::size_t kTagDigits = 12;
  const auto found =
      co_await admin.get(runtime::kPushedImages, api::Key("", runtime::pushed_object_name(next.image)));
  if (!found.ok() && !found.error().is(Reason::kNotFound)) co_return found.error();
  runtime::PushedImage old = found.ok() ? runtime::read_pushed_image(*found).value_or(next) : next;
  if (old.manifests == next.manifests) co_return std::string();
  MK_CO_ASSIGN(const auto pods, co_await admin.list(api::resources::kPods, "", client::ListOptions()));
  const auto would_lose_it = [&](const runtime::Reference& each) {
    return runtime::is_pushed_as(old, each) && !runtime::is_pushed_as(next, each);
  };
  if (std::ranges::none_of(pods.items, [&](const api::Object& pod) {
        return std::ranges::any_of(runtime::images_of_pod(pod.json()), would_lose_it);
      }))
    co_return std::string();
  const std::string& digest = old.manifests.front();
  old.image = old.image.substr(0, old.image.rfind(':')) + ":replaced-" +
              digest.substr(digest.find(':') + 1, kTagDigits);
  MK_CO_TRY(co_await write_name(admin, old));
  co_return old.image;
}

Result<std::vector<std::string>> check_nodes(const std::vector<api::Object>& nodes,
                                             const std::vector<std::string>& platforms) {
  std::vector<std::string> unable, out;
  std::set<std::string> needed;
  for (const api::Object& node : nodes) {
    const auto info = api::corev1::Node(node).status().node_info();
    const std::string architecture(info.architecture());
    if (architecture.empty() || runtime::runs_on(platforms, architecture)) continue;
    unable.emplace_back(node.name());
    needed.insert(runtime::platform_of_architecture(architecture));
  }
  if (!unable.empty() && unable.size() == nodes.size())
    return Error(
        Reason::kInvalid,
        fmt::format("the image is built for {}, which no node can run; build it with `--platform {}`",
                    join(platforms, " and "), *needed.begin()));
  if (!unable.empty())
    out.push_back(fmt::format("{} cannot run the image, which lacks the platform {}", some_of(unable),
                              join({needed.begin(), needed.end()}, " and ")));
  return out;
}

}  // namespace mk::registry
