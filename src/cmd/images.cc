#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cstdio>

#include "json_output.h"
#include "mk/base/files.h"
#include "mk/cmd/verbs.h"
#include "mk/instance/runtime_options.h"
#include "mk/kubelet/images.h"
#include "mk/node/rootless.h"
#include "mk/rt/clock.h"
#include "mk/rt/loop.h"
#include "node_flags.h"
#include "usage.h"

// `mk images`: the image store of this node, without a registry.
namespace mk::cmd {
namespace {

std::string human_size(std::int64_t bytes) {
  char text[32];
  std::snprintf(text, sizeof text, "%.1fMB", static_cast<double>(bytes) / 1e6);
  return text;
}

std::string short_image_id(const kubelet::ImageInfo& image) {
  return image.id.substr(image.id.find(':') + 1).substr(0, 12);
}

// An image without a tag was pulled by its digest, or its tag has moved to a newer image.
std::vector<std::string> shown_image_names(const kubelet::ImageInfo& image) {
  if (!image.names.empty()) return image.names;
  return image.digests.empty() ? std::vector<std::string>{"<none>"} : image.digests;
}

rt::Task<> import_file(kubelet::ImageStore& store, rt::Clock& clock, std::string path, std::string name,
                       int& exit_code) {
  const bool is_terminal = ::isatty(STDERR_FILENO) != 0;
  const kubelet::ProgressReport report = [is_terminal](const std::string& text) {
    std::fprintf(stderr, is_terminal ? "\r%s\033[K" : "%s\n", text.c_str());
  };
  auto images = co_await kubelet::import_with_progress(store, clock, path, name,
                                                       std::chrono::seconds(is_terminal ? 1 : 10), report);
  if (is_terminal) report("");
  if (!images.ok()) {
    std::fprintf(stderr, "mk images: %s\n", images.error().message().c_str());
    exit_code = 1;
    co_return;
  }
  for (const auto& image : *images) {
    for (const auto& each : shown_image_names(image))
      std::printf("imported %s (%s)\n", each.c_str(), human_size(image.size).c_str());
  }
}

void print_head() {
  std::printf("%-50s %-16s %s\n", "IMAGE", "ID", "SIZE");
}

int list(const kubelet::ImageStore& store) {
  print_head();
  for (const auto& image : store.list()) {
    const std::string id = short_image_id(image);
    for (const auto& name : shown_image_names(image))
      std::printf("%-50s %-16s %s\n", name.c_str(), id.c_str(), human_size(image.size).c_str());
  }
  return 0;
}

int list_images_json(const kubelet::ImageStore& store) {
  api::JsonArray items;
  for (const auto& each : store.list())
    items.push_back(api::JsonObject{{"id", api::text(each.id)},
                                    {"names", api::texts(each.names)},
                                    {"digests", api::texts(each.digests)},
                                    {"size", each.size},
                                    {"pinned", each.pinned}});
  print_json_items(std::move(items));
  return 0;
}

// `word` is a name, an ID, or the start of an ID as `list` shows it.
Result<kubelet::ImageInfo> image_named(const kubelet::ImageStore& store, const std::string& word) {
  constexpr std::size_t kPrefixMin = 4;
  if (auto image = store.find(word)) return std::move(*image);
  auto images = store.list();
  std::erase_if(images, [&](const kubelet::ImageInfo& image) {
    const bool has_prefix =
        word.size() >= kPrefixMin && image.id.substr(image.id.find(':') + 1).starts_with(word);
    return !has_prefix && std::find(image.names.begin(), image.names.end(), word) == image.names.end();
  });
  if (images.size() == 1) return std::move(images.front());
  return Error(Reason::kNotFound,
               images.empty() ? "this node has no image " + word + "; `mk images list` shows its images"
                              : "several images have an ID that starts with " + word);
}

struct ImageRemovalRequest {
  std::string run_dir;
  std::vector<std::string> words;  // none: prune
  bool includes_imported = false;  // when pruning
};

rt::Task<> remove_images(kubelet::ImageStore& store, rt::Clock& clock, ImageRemovalRequest request,
                         int& exit_code) {
  const auto fail = [&exit_code](const std::string& text) {
    std::fprintf(stderr, "mk images: %s\n", text.c_str());
    exit_code = 1;
  };
  const bool is_prune = request.words.empty();
  std::vector<kubelet::ImageInfo> images;
  if (is_prune) images = store.list();
  std::erase_if(images, [&](const auto& image) { return image.pinned && !request.includes_imported; });
  for (const auto& word : request.words) {
    auto image = image_named(store, word);
    if (image.ok())
      images.push_back(std::move(*image));
    else
      fail(image.error().message());
  }
  for (const auto& image : images) {
    const auto names = shown_image_names(image);
    const auto removal = co_await kubelet::remove_unused_image(store, clock, request.run_dir, image.id);
    if (!removal.ok()) {
      fail("cannot remove " + names.front() + ": " + removal.error().message());
    } else if (*removal == kubelet::ImageRemoval::kRemoved) {
      for (const auto& name : names)
        std::printf("removed %s (%s)\n", name.c_str(), short_image_id(image).c_str());
    } else if (!is_prune) {
      fail("image " + names.front() + " is in use; delete the pods that use it first");
    }
  }
  if (is_prune) co_await store.discard(kubelet::UnfinishedPulls::kAll);
}

const Usage kUsage{
    "images",
    "usage: mk images import FILE [--name REF]    imports the images of a tarball (OCI or docker save)\n"
    "                                             FILE - is standard input\n"
    "       mk images list [-o json]              lists the images of this node\n"
    "       mk images remove NAME|ID...           removes images that no pod uses, each with all its names\n"
    "       mk images prune [--all]               removes all pulled images that no pod uses\n",
    {"name", "all", "data-dir", "config"}};

// The node of such a data directory is rootless.
bool belongs_to_ordinary_user(const std::string& data_dir) {
  struct stat info {};
  return ::geteuid() != 0 && ::stat(data_dir.c_str(), &info) == 0 && info.st_uid == ::geteuid();
}

int fail_at(const std::string& data_dir, const Error& error) {
  std::fprintf(stderr,
               "mk images: %s\n  (used %s/agent; --data-dir names the data directory of another node)\n",
               error.message().c_str(), data_dir.c_str());
  return 1;
}

}  // namespace

int images(std::vector<std::string> arguments) {
  NodeFlags flags;
  std::string name;
  flags.flags().text("name", name, "name for an image that has none, or a further name");
  ImageRemovalRequest removal;
  flags.flags().boolean("all", removal.includes_imported,
                        "with prune: also remove imported images, which may be in no registry");
  const bool is_json = take_json_flag(arguments);
  const auto read = flags.read(arguments);
  const auto& words = flags.positional();
  const bool is_import = words.size() == 2 && words[0] == "import",
             is_list = words.size() == 1 && words[0] == "list";
  const bool is_remove = words.size() > 1 && words[0] == "remove",
             is_prune = words.size() == 1 && words[0] == "prune";
  if (!read.ok() || flags.wants_help() || !(is_import || is_list || is_remove || is_prune))
    return show_usage(kUsage, flags, read);
  if (!is_import && !file_exists(flags.options().paths().agent())) {
    if (is_list && is_json) print_json_items({});
    if (is_list && !is_json) print_head();
    std::fprintf(stderr,
                 "mk images: no node has run with %s yet; --data-dir names the data directory of another\n",
                 flags.options().data_dir.c_str());
    return is_remove ? 1 : 0;
  }
  if (!is_list && belongs_to_ordinary_user(flags.options().data_dir)) {
    arguments.insert(arguments.begin(), "images");
    return node::run_with_subordinate_ids(arguments);
  }
  rt::Loop loop;
  const auto options = instance::runtime_options(flags.options(), "");
  auto store = kubelet::open_image_store(loop, options);
  if (!store.ok()) return fail_at(flags.options().data_dir, store.error());
  if (is_list) return is_json ? list_images_json(**store) : list(**store);
  int exit_code = 0;
  const auto clock = rt::make_real_clock();
  removal.run_dir = options.run_dir;
  removal.words.assign(words.begin() + 1, words.end());
  rt::run_until_done(loop, is_import ? import_file(**store, *clock, words[1] == "-" ? "/dev/stdin" : words[1],
                                                   name, exit_code)
                                     : remove_images(**store, *clock, std::move(removal), exit_code));
  return exit_code;
}

}  // namespace mk::cmd
