#include "image_folder/image_folder.h"

#include <fmt/format.h>
#include <sys/stat.h>

#include "mk/base/files.h"
#include "mk/base/log.h"
#include "mk/base/strings.h"
#include "mk/kubelet/images.h"

namespace mk::kubelet {
namespace {

constexpr Log kLog("kubelet");
constexpr auto kProgressEvery = std::chrono::seconds(30);
constexpr auto kQuiet = std::chrono::seconds(1);  // a file that was written so lately may grow still

bool is_tarball(const std::string& name) {
  return name.front() != '.' && (name.find(".tar") != std::string::npos || name.ends_with(".tgz"));
}

// "<size> <time of the last change>"; "" when it is no file.
std::string mark_of(const std::string& path) {
  struct stat info;
  if (::stat(path.c_str(), &info) != 0 || !S_ISREG(info.st_mode)) return "";
  return fmt::format("{} {}.{:09}", info.st_size, info.st_mtim.tv_sec, info.st_mtim.tv_nsec);
}

std::map<std::string, std::string> tarballs_in(const std::string& folder) {
  std::map<std::string, std::string> out;
  for (const auto& name : names_in(folder)) {
    if (!is_tarball(name)) continue;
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

rt::Task<> ImageFolder::run() {
  while (true) {
    co_await watch_.changed();
    co_await look();
  }
}

rt::Task<> ImageFolder::look() {
  auto list = [folder = folder_] { return tarballs_in(folder); };
  const Tarballs present = co_await context_.pool.run(std::move(list));
  std::erase_if(known_, [&](const auto& entry) { return present.count(entry.first) == 0; });
  for (const auto& [name, seen] : present) {
    if (const auto found = known_.find(name); found != known_.end() && found->second == seen) continue;
    const std::string path = folder_ + "/" + name;
    if (!co_await whole(path)) continue;
    const std::string mark = mark_of(path);
    const ProgressReport log_progress = [&path](const std::string& text) {
      kLog.info("importing images", "file", path, "progress", text);
    };
    const auto images = co_await import_with_progress(*context_.runtime.images, context_.clock, path, "",
                                                      kProgressEvery, log_progress);
    known_[name] = mark;
    if (!images.ok()) {
      kLog.warn("a tarball in the folder of images was not imported", "error", images.error().message());
      continue;
    }
    kLog.info("images imported", "file", path, "images", images->size());
    imported_[name] = mark;
    remember();
  }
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
