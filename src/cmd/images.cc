#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cstdio>

#include "image_push.h"
#include "image_workloads.h"
#include "json_output.h"
#include "mk/base/files.h"
#include "mk/base/strings.h"
#include "mk/base/sys.h"
#include "mk/base/terminal_text.h"
#include "mk/cmd/verbs.h"
#include "mk/instance/runtime_options.h"
#include "mk/kubelet/image_commands.h"
#include "mk/rootless/rootless.h"
#include "mk/rt/clock.h"
#include "mk/rt/loop.h"
#include "mk/runtime/images.h"
#include "node_flags.h"
#include "progress.h"
#include "service_settings.h"
#include "usage.h"

// `mk images`: the image store of this node, and the pushed images of its cluster.
namespace mk::cmd {
namespace {

std::string human_size(std::int64_t bytes) {
  char text[32];
  std::snprintf(text, sizeof text, "%.1fMB", static_cast<double>(bytes) / 1e6);
  return text;
}

std::string short_image_id(const runtime::ImageInfo& image) {
  return image.id.substr(image.id.find(':') + 1).substr(0, 12);
}

// An image without a tag was pulled by its digest, or its tag has moved to a newer image.
std::vector<std::string> shown_image_names(const runtime::ImageInfo& image) {
  if (!image.names.empty()) return image.names;
  return image.digests.empty() ? std::vector<std::string>{"<none>"} : image.digests;
}

// The ID of a pushed image is the digest of its index or manifest.
runtime::ImageInfo info_of(const runtime::PushedImage& image) {
  runtime::ImageInfo out;
  out.id = image.manifests.front();
  out.names = {terminal_text(image.image)};
  for (const std::string& digest : image.manifests)
    out.digests.push_back(runtime::version_name({{{digest}}, image.image}));
  out.size = image.bytes;
  out.pinned = out.is_pushed = true;
  out.platform = join(image.platforms, ",");
  return out;
}

bool is_pushed_name(const runtime::ImageInfo& image) {
  return image.is_pushed && !image.digests.empty() && image.digests.front().ends_with(image.id);
}

// Prints the images that a subcommand has handled: each at once as text, or all at the end as JSON.
class ImageOutput {
 public:
  explicit ImageOutput(bool is_json) : is_json_(is_json) {}

  void list(const std::vector<runtime::ImageInfo>& images) {
    if (!is_json_) std::printf("%-50s %-16s %s\n", "IMAGE", "ID", "SIZE");
    for (const auto& image : images) {
      add_item(image);
      if (is_json_) continue;
      for (const auto& name : shown_image_names(image))
        std::printf("%-50s %-16s %s%s\n", name.c_str(), short_image_id(image).c_str(),
                    human_size(image.size).c_str(), is_pushed_name(image) ? " (pushed)" : "");
    }
  }

  void stored(const char* how, const runtime::ImageInfo& image) {
    changed(how, image, human_size(image.size));
    if (const auto mismatch = runtime::architecture_mismatch(shown_image_names(image).front(), image))
      std::fprintf(stderr, "mk images: warning: %s; it runs only with an emulator\n",
                   terminal_text(*mismatch).c_str());
  }

  void pushed(const PushResult& result) {
    changed("pushed", info_of(result.image),
            human_size(result.image.bytes) + ", of which " + human_size(result.sent_bytes) + " were sent");
    items_.back().get_object()["sentBytes"] = result.sent_bytes;
    if (!is_json_) std::printf("  version %s\n", terminal_text(result.version()).c_str());
    std::fflush(stdout);
  }

  void reverted(const runtime::PushedImage& image) {
    changed("reverted", info_of(image), "now " + short_image_id(info_of(image)));
    if (!is_json_) std::puts("Running pods keep their image until `kubectl rollout restart` replaces them.");
  }

  void removed(const runtime::ImageInfo& image) { changed("removed", image, short_image_id(image)); }

  void fail(const std::string& text) {
    std::fprintf(stderr, "mk images: %s\n", terminal_text(text).c_str());
    exit_code_ = 1;
  }

  int finish() {
    if (is_json_) print_json_items(std::move(items_));
    return exit_code_;
  }

 private:
  void changed(const char* how, const runtime::ImageInfo& image, const std::string& detail) {
    add_item(image);
    if (is_json_) return;
    for (const auto& name : shown_image_names(image))
      std::printf("%s %s (%s)\n", how, name.c_str(), detail.c_str());
  }

  void add_item(const runtime::ImageInfo& image) {
    items_.push_back(api::JsonObject{{"id", api::text(image.id)},
                                     {"names", api::texts(image.names)},
                                     {"digests", api::texts(image.digests)},
                                     {"size", image.size},
                                     {"pinned", image.pinned},
                                     {"platform", api::text(image.platform)}});
    if (!is_pushed_name(image)) return;
    items_.back().get_object()["pushed"] = true;
    items_.back().get_object()["version"] = api::text(image.digests.front());
  }

  const bool is_json_;
  api::JsonArray items_;
  int exit_code_ = 0;
};

// Without a terminal, the bytes of a transfer are printed as lines, and less often.
rt::Duration report_interval(const Progress& progress) {
  return std::chrono::milliseconds(progress.is_shown() ? 250 : 10'000);
}

runtime::ProgressReport report_to(Progress& progress) {
  return [&progress](const std::string& text) {
    if (progress.is_shown())
      progress.set(text);
    else
      std::fprintf(stderr, "%s\n", text.c_str());
  };
}

rt::Task<> import_file(runtime::ImageStore& store, rt::Clock& clock, std::string path, std::string name,
                       ImageOutput& out) {
  if (path == "-") path = "/dev/stdin";
  std::optional<Progress> progress("importing " + path);
  const auto images = co_await runtime::import_with_progress(
      store, clock, path, name, report_interval(*progress), report_to(*progress));
  progress.reset();
  if (!images.ok()) co_return out.fail(images.error().message());
  for (const auto& image : *images) out.stored("imported", image);
}

rt::Task<> pull_images(runtime::ImageStore& store, rt::Clock& clock, const instance::Options& options,
                       std::vector<std::string> names, ImageOutput& out) {
  const std::vector<std::string> directories{options.paths().agent(), instance::plugin_dir(options)};
  for (const std::string& name : names) {
    std::optional<Progress> progress("pulling " + name);
    const auto image = co_await runtime::pull_with_progress(
        store, clock, name, store.pull(name, kubelet::node_credentials(directories, name)),
        report_interval(*progress), report_to(*progress));
    progress.reset();
    if (image.ok())
      out.stored("pulled", *image);
    else
      out.fail(image.error().message());
  }
  co_await store.discard(runtime::UnfinishedPulls::kExpired);
}

// `word` is a name, an ID, or the start of an ID as `list` shows it.
Result<runtime::ImageInfo> image_named(const runtime::ImageStore& store, const std::string& word) {
  constexpr std::size_t kPrefixMin = 4;
  if (auto image = store.find(word)) return std::move(*image);
  auto images = store.list();
  std::erase_if(images, [&](const runtime::ImageInfo& image) {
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

rt::Task<> remove_images(runtime::ImageStore& store, rt::Clock& clock, ImageRemovalRequest request,
                         ImageOutput& out) {
  const bool is_prune = request.words.empty();
  std::vector<runtime::ImageInfo> images;
  if (is_prune) images = store.list();
  std::erase_if(images, [&](const auto& image) { return image.pinned && !request.includes_imported; });
  for (const auto& word : request.words) {
    auto image = image_named(store, word);
    if (image.ok())
      images.push_back(std::move(*image));
    else
      out.fail(image.error().message());
  }
  for (const auto& image : images) {
    const auto names = shown_image_names(image);
    std::optional<Progress> progress("removing " + names.front());
    const auto removal = co_await kubelet::remove_unused_image(store, clock, request.run_dir, image.id);
    progress.reset();
    if (!removal.ok()) {
      out.fail("cannot remove " + names.front() + ": " + removal.error().message());
    } else if (*removal == kubelet::ImageRemoval::kRemoved) {
      out.removed(image);
    } else if (!is_prune) {
      out.fail("image " + names.front() + " is in use; delete the pods that use it first");
    }
  }
  if (is_prune) co_await store.discard(runtime::UnfinishedPulls::kAll);
}

// Removes the pushed names among `words`, and leaves the other words.
void remove_pushed_names(const KubeconfigChoice& kubeconfig, const std::vector<runtime::PushedImage>& images,
                         std::vector<std::string>& words, ImageOutput& out) {
  constexpr std::size_t kPrefixMin = 8;
  std::erase_if(words, [&](const std::string& word) {
    const auto reference = runtime::parse_reference(word);
    bool is_pushed = false;
    for (const runtime::PushedImage& image : images) {
      const std::string& id = image.manifests.front();
      const bool has_id =
          word == id || (word.size() >= kPrefixMin && id.substr(id.find(':') + 1).starts_with(word));
      const bool has_name = reference.ok() && runtime::pushed_name(*reference).str() == image.image;
      if (!has_id && !has_name) continue;
      is_pushed = true;
      auto removed = check_no_workload_names(kubeconfig, image);
      if (removed.ok()) removed = remove_pushed_image(kubeconfig, image);
      if (removed.ok())
        out.removed(info_of(image));
      else
        out.fail("cannot remove " + image.image + ": " + removed.error().message());
    }
    return is_pushed;
  });
}

// A node's store belongs with the pushed images of its own cluster, whatever KUBECONFIG names.
std::optional<KubeconfigChoice> cluster_of_images(const AdminFlags& flags) {
  KubeconfigChoice out{flags.options().paths().admin_kubeconfig()};
  if (flags.names_cluster()) return flags.kubeconfig();
  if (!flags.has_node()) out = flags.kubeconfig();
  return read_file(out.file).ok() ? std::optional(out) : std::nullopt;
}

// A registry may have a stranger's image under such a name, and no pod would get it. Only a server can ask.
void leave_out_pushed_names(const AdminFlags& flags, std::vector<std::string>& names) {
  if (!file_exists(flags.options().paths().pushed_images())) return;
  const auto pushed = list_pushed_images({flags.options().paths().admin_kubeconfig()}, 2);
  std::erase_if(names, [&pushed](const std::string& name) {
    const auto reference = runtime::parse_reference(name);
    if (!pushed.ok() || !reference.ok() || !runtime::resolve_pushed(*pushed, *reference)) return false;
    std::fprintf(
        stderr, "mk images: %s is a pushed image, so the node gets it from the servers when a pod needs it\n",
        terminal_text(name).c_str());
    return true;
  });
}

int push_from(const AdminFlags& flags, const Invocation& call, const std::string& name, bool is_quiet,
              ImageOutput& out) {
  if (is_quiet && call.is_json) return refuse_usage("images", "give only one of --quiet and -o json");
  const auto pushed =
      push_images(flags.kubeconfig(), call.operands[0], name, [&](const Result<PushResult>& each) {
        if (!each.ok())
          out.fail(each.error().message());
        else if (is_quiet)
          std::puts(terminal_text(each->version()).c_str());
        else
          out.pushed(*each);
      });
  if (!pushed.ok()) out.fail(pushed.error().message());
  return out.finish();
}

int revert_name(const AdminFlags& flags, const std::vector<std::string>& operands, ImageOutput& out) {
  const auto image =
      revert_pushed_name(flags.kubeconfig(), operands[0], operands.size() > 1 ? operands[1] : "");
  image.ok() ? out.reverted(*image) : out.fail(image.error().message());
  return out.finish();
}

// The node of such a data directory is rootless.
bool belongs_to_ordinary_user(const std::string& data_dir) {
  struct stat info {};
  return ::geteuid() != 0 && sys::stat(data_dir, &info) == 0 && info.st_uid == ::geteuid();
}

int fail_at(const std::string& data_dir, const Error& error) {
  std::fprintf(stderr,
               "mk images: %s\n  (used %s/agent; --data-dir names the data directory of another node)\n",
               error.message().c_str(), data_dir.c_str());
  return 1;
}

}  // namespace

int images(std::vector<std::string> arguments) {
  AdminFlags flags;
  std::string name;
  flags.flags().text("name", name, "name for the image, instead of those in the archive");
  bool is_quiet = false;
  flags.flags().boolean("quiet", is_quiet, "with push: print only the name of each pushed version");
  ImageRemovalRequest removal;
  flags.flags().boolean("all", removal.includes_imported,
                        "with prune: also remove imported images, which may be in no registry");
  const Invocation call = read_invocation("images", flags, arguments, with_node_service_settings);
  if (call.exit_code) return *call.exit_code;
  const std::string& verb = call.subcommand;
  ImageOutput out(call.is_json);
  if (verb == "push") return push_from(flags, call, name, is_quiet, out);
  if (verb == "revert") return revert_name(flags, call.operands, out);
  if (verb != "list" && verb != "remove" && flags.names_cluster())
    return refuse_usage("images", verb + " takes no --kubeconfig");
  removal.words = call.operands;
  const bool has_store = file_exists(flags.options().paths().agent()) && !flags.names_cluster();
  const auto cluster = verb == "list" || verb == "remove" ? cluster_of_images(flags) : std::nullopt;
  std::vector<runtime::ImageInfo> listed;
  if (cluster) {
    // The node's own images must not wait for a server that is stopped or has no quorum.
    const auto pushed = list_pushed_images(*cluster, has_store ? 2 : 60);
    const bool may_have_pushed = file_exists(flags.options().paths().pushed_images());
    const auto is_id = [](const std::string& word) {
      return word.starts_with("sha256:") || word.find_first_not_of("0123456789abcdef") == std::string::npos;
    };
    // A name may mean a pushed image, which hides the node's own.
    if (!pushed.ok() &&
        (!has_store || (may_have_pushed && verb == "remove" && !std::ranges::all_of(removal.words, is_id))))
      return fail("images", pushed.error());
    if (!pushed.ok() && may_have_pushed)
      std::fputs("mk images: the pushed images are left out, because the server does not answer\n", stderr);
    const auto all = pushed.value_or(std::vector<runtime::PushedImage>());
    std::ranges::transform(all, std::back_inserter(listed), info_of);
    remove_pushed_names(*cluster, all, removal.words, out);
    if (verb == "remove" && removal.words.empty()) return out.finish();
  }
  if (verb == "pull") leave_out_pushed_names(flags, removal.words);
  if (verb == "pull" && removal.words.empty()) return out.finish();
  if (verb != "import" && verb != "pull" && !has_store) {
    if (verb == "list") out.list(listed);
    if (cluster)
      for (const std::string& word : removal.words) out.fail("the cluster has no pushed image " + word);
    else if (verb != "prune" || flags.has_node())
      std::fprintf(stderr,
                   "mk images: no node has run with %s yet; --data-dir names the data directory of another\n",
                   flags.options().data_dir.c_str());
    return verb == "remove" && !cluster ? 1 : out.finish();
  }
  if (verb != "list" && belongs_to_ordinary_user(flags.options().data_dir)) {
    std::erase_if(arguments, [&](const std::string& each) {
      return std::ranges::count(call.operands, each) > std::ranges::count(removal.words, each);
    });
    arguments.insert(arguments.begin(), "images");
    return rootless::run_with_subordinate_ids(arguments);
  }
  rt::Loop loop;
  const auto options = instance::runtime_options(flags.options(), "");
  auto store = runtime::open_image_store(loop, options);
  if (!store.ok()) return fail_at(flags.options().data_dir, store.error());
  const auto clock = rt::make_real_clock();
  removal.run_dir = options.run_dir;
  if (verb == "list") std::ranges::move((*store)->list(), std::back_inserter(listed));
  if (verb == "list")
    out.list(listed);
  else if (verb == "import")
    rt::run_until_done(loop, import_file(**store, *clock, call.operands[0], name, out));
  else if (verb == "pull")
    rt::run_until_done(loop, pull_images(**store, *clock, flags.options(), removal.words, out));
  else
    rt::run_until_done(loop, remove_images(**store, *clock, std::move(removal), out));
  return out.finish();
}

}  // namespace mk::cmd
