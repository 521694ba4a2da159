#include "destination/file_store.h"

#include <fmt/core.h>
#include <sys/stat.h>

#include <algorithm>
#include <filesystem>
#include <fstream>

#include "mk/base/files.h"
#include "mk/base/ids.h"
#include "mk/base/strings.h"
#include "mk/base/sys.h"
#include "mk/base/utf8.h"
#include "mk/restic/node_job.h"
#include "mk/rt/process.h"
#include "mk/snapshots/bucket.h"

namespace mk::backup {
namespace {

std::string parent_of(const std::string& path) {
  return path.substr(0, path.rfind('/'));
}

class TransitFile {
 public:
  explicit TransitFile(std::string directory)
      : directory_(std::move(directory)), path_(directory_ + "/" + random_token(16)) {}
  ~TransitFile() { sys::unlink(path_); }
  TransitFile(const TransitFile&) = delete;
  TransitFile& operator=(const TransitFile&) = delete;

  const std::string& path() const { return path_; }
  // The file is not synced, so it usually never reaches the disk.
  Result<void> fill(const std::string& bytes) const {
    MK_TRY(make_dirs(directory_, 0700));
    std::ofstream file(c_string(path_), std::ios::binary);
    file << bytes << std::flush;
    if (!file) return Error(Reason::kInternalError, "cannot write " + path_);
    return ok();
  }

 private:
  const std::string directory_, path_;
};

class DirectoryStore : public FileStore {
 public:
  explicit DirectoryStore(std::string root) : root_(std::move(root) + "/") {}

  Result<std::string> read(const std::string& path) const override {
    return read_foreign_file(root_ + path, restic::kFileMax);
  }

  // Only one level is created, so nothing is written below the mount point of a disk that has gone.
  Result<void> write(const std::string& path, const std::string& bytes) const override {
    sys::mkdir(parent_of(root_ + path), 0700);
    return write_file(root_ + path, bytes, 0600);
  }

  Result<std::vector<File>> list(const std::string& directory) const override {
    std::vector<File> out;
    std::error_code failed;
    const std::string path = root_ + directory;
    for (std::filesystem::directory_iterator each(c_string(path), failed), end; !failed && each != end;
         each.increment(failed)) {
      struct stat info {};
      const bool is_readable = sys::stat(each->path().string(), &info) == 0;
      if (is_readable ? S_ISREG(info.st_mode) : errno != ENOENT)
        out.push_back({each->path().filename().string(), info.st_size});
    }
    if (failed && failed != std::errc::no_such_file_or_directory)
      return Error(Reason::kServiceUnavailable, "list " + path + ": " + failed.message());
    return out;
  }

  Result<void> remove(const std::string& path) const override { return remove_tree(root_ + path); }

 private:
  const std::string root_;
};

class BucketStore : public FileStore {
 public:
  BucketStore(instance::S3Settings settings, std::string scratch)
      : settings_(std::move(settings)), scratch_(std::move(scratch)) {}

  Result<std::string> read(const std::string& path) const override {
    const TransitFile transit(scratch_);
    MK_ASSIGN(const auto file, open(transit, ""));
    MK_ASSIGN(const snapshots::Bucket bucket, snapshots::Bucket::open(settings_));
    MK_TRY(bucket.get(path, *file));
    return read_foreign_file(transit.path(), restic::kFileMax);
  }

  Result<void> write(const std::string& path, const std::string& bytes) const override {
    const TransitFile transit(scratch_);
    MK_ASSIGN(const auto file, open(transit, bytes));
    MK_ASSIGN(const snapshots::Bucket bucket, snapshots::Bucket::open(settings_));
    return bucket.put(*file, path);
  }

  Result<std::vector<File>> list(const std::string& directory) const override {
    instance::S3Settings below = settings_;
    below.folder += "/" + directory;
    MK_ASSIGN(const snapshots::Bucket bucket, snapshots::Bucket::open(below));
    MK_ASSIGN(const auto items, bucket.list());
    std::vector<File> out;
    out.reserve(items.size());
    for (const auto& item : items) out.push_back({item.name, static_cast<std::int64_t>(item.size)});
    return out;
  }

  Result<void> remove(const std::string& path) const override {
    MK_ASSIGN(const snapshots::Bucket bucket, snapshots::Bucket::open(settings_));
    return bucket.remove(path);
  }

 private:
  Result<std::unique_ptr<store::File>> open(const TransitFile& transit, const std::string& bytes) const {
    MK_TRY(transit.fill(bytes));
    return disk_->open(transit.path(), store::Disk::Open::kExisting);
  }

  const instance::S3Settings settings_;
  const std::string scratch_;
  const std::shared_ptr<store::Disk> disk_ = store::make_real_disk();
};

// Runs OpenSSH's sftp once for each operation. No path has a character that its quotes would not protect.
class SftpStore : public FileStore {
 public:
  SftpStore(std::vector<std::string> options, std::string host, std::string root, std::string scratch)
      : options_(std::move(options)),
        host_(std::move(host)),
        root_(std::move(root) + "/"),
        scratch_(std::move(scratch)) {}

  Result<std::string> read(const std::string& path) const override {
    const TransitFile transit(scratch_);
    MK_TRY(transit.fill(""));
    MK_TRY(run(fmt::format("get \"{}\" \"{}\"\n", root_ + path, transit.path())));
    return read_foreign_file(transit.path(), restic::kFileMax);
  }

  Result<void> write(const std::string& path, const std::string& bytes) const override {
    const TransitFile transit(scratch_);
    MK_TRY(transit.fill(bytes));
    const auto done =
        run(fmt::format("-mkdir \"{0}\"\nput -f \"{1}\" \"{2}.part\"\nrename \"{2}.part\" \"{2}\"\n",
                        parent_of(root_ + path), transit.path(), root_ + path));
    if (done.ok()) return ok();
    (void)remove(path + ".part");  // The write's error says more.
    return done.error();
  }

  Result<std::vector<File>> list(const std::string& directory) const override {
    const auto listed = run(fmt::format("ls -ln \"{}/\"\n", root_ + directory));
    std::vector<File> out;
    if (!listed.ok())
      return listed.error().is(Reason::kNotFound) ? Result<std::vector<File>>(out) : listed.error();
    for (const auto line : split(*listed, '\n')) {
      auto fields = split(line, ' ');
      std::erase(fields, "");
      if (fields.size() > 8 && line.starts_with('-'))
        out.push_back(
            {std::string(line.substr(line.find_last_of(" /") + 1)), parse_int(fields[4]).value_or(0)});
    }
    return out;
  }

  Result<void> remove(const std::string& path) const override {
    const auto done = run(fmt::format("rm \"{}\"\n", root_ + path), "No such file or directory");
    return done.ok() || done.error().is(Reason::kNotFound) ? ok() : done.error();
  }

 private:
  // `missing` ends the message with which this command reports that its file does not exist.
  Result<std::string> run(std::string script, std::string_view missing = "not found") const {
    constexpr int kCommandFailed = 1;  // ssh fails with 255
    rt::Command command({"sftp", "-q", "-b", "-"});
    command.argv.insert(command.argv.end(), options_.begin(), options_.end());
    command.argv.push_back(host_);
    command.input = std::move(script);
    command.timeout = std::chrono::hours(2);
    MK_ASSIGN(rt::ProcessResult result, rt::run_process_blocking(command));
    if (result.success()) return std::move(result.out);
    const bool is_missing =
        result.exit_code == kCommandFailed && trim(replace_all(result.err, ".", " ")).ends_with(missing);
    return Error(
        is_missing ? Reason::kNotFound : Reason::kServiceUnavailable,
        fmt::format(
            "sftp {}: {}", host_,
            replace_all(replace_all(to_valid_utf8(utf8_tail(trim(result.err), 300)), "\r", ""), "\n", " ")));
  }

  const std::vector<std::string> options_;
  const std::string host_, root_, scratch_;
};

}  // namespace

std::shared_ptr<FileStore> make_directory_store(std::string root) {
  return std::make_shared<DirectoryStore>(std::move(root));
}

std::shared_ptr<FileStore> make_bucket_store(instance::S3Settings settings, std::string scratch) {
  return std::make_shared<BucketStore>(std::move(settings), std::move(scratch));
}

std::shared_ptr<FileStore> make_sftp_store(std::vector<std::string> options, std::string host,
                                           std::string root, std::string scratch) {
  return std::make_shared<SftpStore>(std::move(options), std::move(host), std::move(root),
                                     std::move(scratch));
}

}  // namespace mk::backup
