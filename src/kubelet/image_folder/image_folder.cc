#include "image_folder/image_folder.h"

#include <fmt/format.h>
#include <sys/stat.h>

#include "mk/api/encoding.h"
#include "mk/base/files.h"
#include "mk/base/finding_reasons.h"
#include "mk/base/log.h"
#include "mk/base/strings.h"
#include "mk/base/sys.h"
#include "mk/kubelet/image_commands.h"
#include "mk/runtime/images.h"

namespace mk::kubelet {
namespace {

constexpr Log kLog("kubelet");
constexpr auto kProgressEvery = std::chrono::seconds(30);
constexpr auto kQuiet = std::chrono::seconds(1);  // a file that was written so lately may grow still

constexpr auto kPullRetry = std::chrono::minutes(5);
constexpr std::size_t kImageListBytesMax = 256 << 10;

bool is_image_list(const std::string& name) {
  return name.front() != '.' && name.ends_with(".txt");
}

bool is_tarball(const std::string& name) {
  return name.front() != '.' && (name.find(".tar") != std::string::npos || name.ends_with(".tgz"));
}

// "<size> <time of the last change>"; "" when it is no file.
std::string mark_of(const std::string& path) {
  struct stat info;
  if (sys::stat(path, &info) != 0 || !S_ISREG(info.st_mode)) return "";
  return fmt::format("{} {}.{:09}", info.st_size, info.st_mtim.tv_sec, info.st_mtim.tv_nsec);
}

std::map<std::string, std::string> tarballs_in(const std::string& folder) {
  std::map<std::string, std::string> out;
  for (const auto& name : names_in(folder)) {
    if (!is_tarball(name) && !is_image_list(name)) continue;
    if (const auto mark = mark_of(folder + "/" + name); !mark.empty()) out[name] = mark;
  }
  return out;
}

}  // namespace

ImageFolder::ImageFolder(Context& context, std::string folder)
    : context_(context),
      folder_(std::move(folder)),
      watch_(context.loop.executor(), context.clock, folder_) {}

void ImageFolder::start(rt::Group& group) {
  known_ = imported_ = remembered();
  group.spawn("image folder", run());
  group.spawn("image lists", pull_lists());
}

ImageFolder::Tarballs ImageFolder::remembered() const {
  Tarballs out;
  const std::string text = read_file(folder_ + "/imported").value_or("");
  for (const auto line : split(text, '\n'))
    if (const auto tab = line.find('\t'); tab != std::string_view::npos)
      out[std::string(line.substr(0, tab))] = line.substr(tab + 1);
  return out;
}

void ImageFolder::remember() const {
  std::string text;
  for (const auto& [name, mark] : imported_) text += name + "\t" + mark + "\n";
  if (const auto written = write_file(folder_ + "/imported", text); !written.ok())
    kLog.warn("cannot save which tarballs were imported", "error", written.error().message());
}

void ImageFolder::report(const std::string& path, const FindingReason& reason, std::string what) const {
  if (!file_exists(path)) return;  // it was removed meanwhile, so nothing would resolve the problem
  problems_.report(path, {"", reason, std::move(what),
                          Advice::next_step(AdviceStep::on_machine("touch {}", {path}),
                                            "to try again once the cause is removed")
                              .on("that machine")});
}

rt::Task<> ImageFolder::run() {
  while (true) {
    co_await watch_.changed();
    co_await look();
  }
}

rt::Task<> ImageFolder::look() {
  auto list = [folder = folder_] { return tarballs_in(folder); };
  const Tarballs present = co_await context_.pool.run(std::move(list));
  for (const auto& [name, mark] : known_)
    if (!present.contains(name)) problems_.resolve(folder_ + "/" + name);
  std::erase_if(known_, [&](const auto& entry) { return present.count(entry.first) == 0; });
  for (const auto& [name, seen] : present) {
    if (const auto found = known_.find(name); found != known_.end() && found->second == seen) continue;
    const std::string path = folder_ + "/" + name;
    if (!co_await whole(path)) continue;
    const std::string mark = mark_of(path);
    if (is_image_list(name)) {
      known_[name] = lists_[name] = mark;
      lists_changed_.notify_all();
      continue;
    }
    const ProgressReport log_progress = [&path](const std::string& text) {
      kLog.info("importing images", "file", path, "progress", text);
    };
    const auto images = co_await import_with_progress(*context_.runtime.images, context_.clock, path, "",
                                                      kProgressEvery, log_progress);
    known_[name] = mark;
    if (!images.ok()) {
      report(path, "ImageImportFailed", "an archive of images is not imported: " + images.error().message());
      continue;
    }
    problems_.resolve(path);
    for (const ImageInfo& image : *images)
      if (const auto mismatch =
              architecture_mismatch(image.names.empty() ? image.id : image.names.front(), image))
        kLog.warn(*mismatch, "file", path);
    kLog.info("images imported", "file", path, "images", images->size());
    imported_[name] = mark;
    remember();
  }
}

// A list is read again until all of its images are there, because the registry may be unreachable at boot.
rt::Task<> ImageFolder::pull_lists() {
  for (;;) {
    while (lists_.empty()) co_await lists_changed_.wait();
    const Tarballs tried = lists_;
    bool has_failed = false;
    for (const auto& [name, mark] : tried) {
      if (!co_await pull_list(folder_ + "/" + name)) {
        has_failed = true;
      } else if (lists_.at(name) == mark) {
        lists_.erase(name);
        imported_[name] = mark;
        remember();
      }
    }
    if (has_failed && lists_ == tried)
      co_await context_.clock.wait_until(lists_changed_, context_.clock.mono() + kPullRetry);
  }
}

// Returns whether nothing is left to do.
rt::Task<bool> ImageFolder::pull_list(std::string path) {
  const auto text = co_await context_.pool.run([path]() -> Result<std::string> {
    MK_ASSIGN(const std::string bytes, read_foreign_file(path, kImageListBytesMax));
    return api::file_to_utf8(bytes);
  });
  if (!text.ok()) {
    report(path, "ImageListUnreadable", "a list of images cannot be read: " + text.error().message());
    co_return text.error().is(Reason::kNotFound);
  }
  const std::vector<std::string> directories{context_.options.data_dir, context_.options.shown_dir};
  bool is_complete = true;
  const std::string lines = replace_all(*text, "\r", "\n");
  for (const std::string_view line : split(lines, '\n')) {
    const std::string name(trim(line.substr(0, line.find('#'))));
    if (name.empty() || context_.runtime.images->find(name)) continue;
    const auto pulled = co_await context_.runtime.images->pull(name, node_credentials(directories, name));
    if (pulled.ok() || !is_complete) continue;
    report(path, "ImageListNotPulled",
           fmt::format("an image that {} lists cannot be pulled: {}", path, pulled.error().message()));
    is_complete = false;
  }
  if (is_complete) problems_.resolve(path);
  co_return is_complete;
}

// Waits until nobody writes it any more; false: it has gone.
rt::Task<bool> ImageFolder::whole(std::string path) {
  for (std::string before, now = mark_of(path); !now.empty(); now = mark_of(path)) {
    if (now == before) co_return true;
    before = now;
    co_await context_.clock.sleep_for(kQuiet);
  }
  co_return false;
}

}  // namespace mk::kubelet
