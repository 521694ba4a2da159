#include "destination/destination.h"

#include <fmt/core.h>
#include <sys/stat.h>

#include <algorithm>
#include <set>

#include "destination/manifest.h"
#include "mk/api/cron.h"
#include "mk/backup/backup.h"
#include "mk/base/disk_space.h"
#include "mk/base/files.h"
#include "mk/base/strings.h"
#include "mk/base/sys.h"
#include "mk/host/disk_use.h"
#include "mk/host/propagation.h"
#include "mk/pki/certificate.h"
#include "mk/pki/sha256.h"
#include "mk/snapshots/bucket.h"

namespace mk::backup {
namespace {

constexpr std::int64_t kDestinationFreeMin = 64 << 20;

// Such text needs no quoting for ssh, sftp and restic. Other bytes of UTF-8 are allowed.
bool has_only(std::string_view text, std::string_view signs) {
  return std::ranges::all_of(text, [signs](char c) {
    return static_cast<unsigned char>(c) >= 0x80 || std::isalnum(static_cast<unsigned char>(c)) != 0 ||
           signs.find(c) != std::string_view::npos;
  });
}

// The value is not repeated, because it may contain a password.
Error bad_destination(std::string_view why) {
  return Error(Reason::kInvalid, fmt::format("--backup-destination {}", why));
}

// Accepts restic's two forms, and the one of other programs, in which the path is absolute.
Result<DestinationAddress> parse_sftp(std::string_view text) {
  DestinationAddress out{DestinationAddress::Kind::kSftp};
  const bool is_url = text.starts_with("//");
  if (is_url) text.remove_prefix(2);
  const auto bracket = text.find(']'),
             host_end =
                 text.find_first_of(is_url ? ":/" : ":", bracket == std::string_view::npos ? 0 : bracket);
  out.host = text.substr(0, host_end);
  text.remove_prefix(out.host.size());
  if (text.starts_with(':')) {
    text.remove_prefix(1);
    if (is_url) out.port = text.substr(0, text.find('/'));
    text.remove_prefix(out.port.size());
  }
  if (text.starts_with("//") || text.starts_with("/~/")) text.remove_prefix(1);
  if (text.starts_with("~/")) text.remove_prefix(2);
  out.path = text;
  const auto port = parse_int(out.port).value_or(0);
  if (!out.port.empty() && (port < 1 || port > 65535))
    return bad_destination("has no valid port; SFTP takes a key, and no password");
  const std::string_view name = std::string_view(out.host).substr(out.host.rfind('@') + 1);
  if (name.empty() || name.starts_with('-') || out.host.starts_with('-') || !has_only(out.host, "@.-_[]:") ||
      out.path.empty() || out.path.starts_with('-'))
    return bad_destination("must have the form sftp://USER@HOST/PATH or sftp://USER@HOST:PORT/PATH");
  if (!has_only(out.path, "/.-_+@ "))
    return bad_destination("may have only letters, digits, spaces and /.-_+@ in an SFTP path");
  return out;
}

std::string device_of(const std::string& path) {
  return host::mount_of(path).value_or(host::MountEntry()).device;
}

// All programs of a job then use one login. The socket's path must be short, and only root can create its
// directory.
std::vector<std::string> shared_connection(const instance::Options& options, const std::string& address) {
  constexpr char kSockets[] = "/run/mk/ssh";
  if (!make_dirs("/run/mk").ok() || !make_dirs(kSockets, 0700).ok() || sys::access(kSockets, W_OK) != 0)
    return {};
  const std::string name = pki::sha256_hex(address + " " + options.backup_ssh_config).substr(0, 16);
  return {"-oControlMaster=auto", "-oControlPersist=120", fmt::format("-oControlPath={}/{}", kSockets, name)};
}

Result<restic::Repository> bucket_repository(const instance::S3Settings& s3, const std::string& scratch) {
  restic::Repository out{fmt::format("s3:{}://{}/{}{}{}", s3.insecure ? "http" : "https", s3.endpoint,
                                     s3.bucket, s3.folder.empty() ? "" : "/", s3.folder),
                         ""};
  out.flags = {"--option=s3.region=" + s3.region};
  if (!s3.bucket_lookup_type.empty())
    out.flags.push_back("--option=s3.bucket-lookup=" + to_lower(s3.bucket_lookup_type));
  out.variables = {"AWS_ACCESS_KEY_ID=" + s3.access_key, "AWS_SECRET_ACCESS_KEY=" + s3.secret_key,
                   "AWS_SESSION_TOKEN=" + s3.session_token};
  if (s3.skip_ssl_verify) out.flags.emplace_back("--insecure-tls");
  if (s3.ca_pem.empty()) return out;
  const std::string file = scratch + "/s3-ca.crt";
  MK_TRY(make_dirs(scratch, 0700));
  if (read_file(file).value_or("") != s3.ca_pem) MK_TRY(write_file(file, s3.ca_pem, 0600));
  out.flags.push_back("--cacert=" + file);
  return out;
}

}  // namespace

Result<DestinationAddress> DestinationAddress::parse(std::string_view text) {
  text = trim(text);
  while (text.size() > 1 && text.ends_with('/')) text.remove_suffix(1);
  if (text.starts_with("file://")) text.remove_prefix(7);
  if (text.starts_with('/')) return DestinationAddress{Kind::kDirectory, "", "", std::string(text)};
  if (text.starts_with("sftp:")) return parse_sftp(text.substr(5));
  if (!text.starts_with("s3://"))
    return bad_destination(
        "must be the absolute path of a directory, sftp://USER@HOST/PATH or s3://BUCKET/FOLDER");
  auto parts = split(text.substr(5), '/');
  DestinationAddress out{Kind::kS3, std::string(parts.front())};
  std::erase(parts, "");
  if (out.host.empty() || !has_only(out.host, ".-_") ||
      std::ranges::count(parts, "..") + std::ranges::count(parts, ".") > 0)
    return bad_destination("must have the form s3://BUCKET/FOLDER; --s3-endpoint names the server");
  out.path = join({parts.begin() + 1, parts.end()}, "/");
  if (!has_only(out.path, "/.-_+@ "))
    return bad_destination("may have only letters, digits, spaces and /.-_+@ in a folder of a bucket");
  return out;
}

Result<Destination> Destination::open(const instance::Options& options, const std::string& text,
                                      const std::string& scratch) {
  MK_ASSIGN(const DestinationAddress address, DestinationAddress::parse(text));
  Destination out;
  if (address.kind == DestinationAddress::Kind::kDirectory) {
    out = temporary(address.path, "");
  } else if (address.kind == DestinationAddress::Kind::kSftp) {
    std::vector<std::string> ssh{"-oBatchMode=yes", "-oConnectTimeout=20", "-oServerAliveInterval=20"};
    std::ranges::copy(shared_connection(options, text), std::back_inserter(ssh));
    if (!address.port.empty()) ssh.push_back("-oPort=" + address.port);
    if (!options.backup_ssh_config.empty()) ssh.push_back("-F" + options.backup_ssh_config);
    const std::string host = replace_all(replace_all(address.host, "[", ""), "]", "");
    out.root_ = {"sftp:destination:" + address.path,
                 "",
                 {fmt::format("--option=sftp.command=ssh {} {} -s sftp", join(ssh, " "), host)}};
    out.store_ = make_sftp_store(std::move(ssh), address.host, address.path, scratch);
  } else {
    instance::S3Settings s3 = options.s3;
    s3.bucket = address.host;
    s3.folder = address.path;
    MK_ASSIGN(const snapshots::Bucket bucket, snapshots::Bucket::open(s3));
    MK_ASSIGN(out.root_, bucket_repository(bucket.settings(), scratch));
    out.store_ = make_bucket_store(std::move(s3), scratch);
  }
  out.text_ = text;
  out.data_dir_ = options.data_dir;
  return out;
}

Destination Destination::temporary(const std::string& directory, std::string password) {
  Destination out;
  out.text_ = out.directory_ = directory;
  out.root_ = {"local:" + directory, ""};
  out.passwords_ = {std::move(password)};
  out.store_ = make_directory_store(directory);
  return out;
}

std::string Destination::password_of(const std::string& name) const {
  std::string password = epoch_of(name) <= epoch() ? passwords_[epoch_of(name)] : "";
  if (first_generation(name) == kSiteRepository) return password;
  pki::Sha256 hash;
  hash.update(password + "/" + name);
  return hash.hex();
}

restic::Repository Destination::repository(const std::string& name) const {
  return {root_.location + "/" + name, password_of(name), root_.flags, root_.variables};
}

std::pair<std::string, std::string> Destination::disk() const {
  const auto space = disk_space(directory_);
  if (!space.ok()) return {};
  return {host::mount_of(directory_).value_or(host::MountEntry()).point, space->id};
}

bool Destination::shares_disk_with(const std::string& path) const {
  if (directory_.empty() || file_exists(directory_ + "/" + kSameDiskMark)) return false;
  const std::string device = device_of(path + "/.");
  return !device.empty() && device == device_of(directory_ + "/.");
}

bool Destination::is_full() const {
  const auto space = disk_space(directory_);
  return space.ok() && space->free < kDestinationFreeMin;
}

std::int64_t Destination::room() const {
  const auto space = disk_space(directory_);
  return is_directory() && space.ok() ? std::max<std::int64_t>(space->free - kDestinationFreeMin, 1) : 0;
}

std::int64_t Destination::bytes_of(const std::string& name) const {
  return is_directory() ? host::disk_use(directory_ + "/" + name).bytes : 0;
}

std::string Destination::describe_use() const {
  const auto space = disk_space(directory_);
  if (!space.ok()) return "";
  std::int64_t own = 0;
  for (const std::string& name : names_in(directory_))
    if (name == "volumes" || name == "images" || first_generation(name) == kSiteRepository)
      own += host::disk_use(directory_ + "/" + name).bytes;
  return fmt::format(", which take {} MiB of its disk. Other files take {} MiB, and {} MiB are free",
                     own >> 20, std::max<std::int64_t>(space->used - own, 0) >> 20, space->free >> 20);
}

Result<void> Destination::check_mounted() const {
  if (directory_.empty()) return ok();
  const std::string device = device_of(directory_ + "/.");
  if (device.empty())
    return Error(Reason::kNotFound,
                 "the directory " + directory_ + " does not exist; plug in and mount its disk, or create it");
  const bool is_chosen =
      is_temporary() || file_exists(directory_ + "/" + kSameDiskMark) || file_exists(directory_ + "/site");
  if (!is_chosen && (device == device_of("/") || device == device_of(data_dir_)))
    return Error(Reason::kNotFound,
                 fmt::format("{0} is on this machine's own disk, so its disk is probably not mounted. If "
                             "this is the disk that you want, create the file {0}/{1}",
                             directory_, kSameDiskMark));
  return ok();
}

Result<void> Destination::check_writable() const {
  MK_TRY(check_mounted());
  if (is_full()) return Error(Failure::kDiskFull, "the disk of " + directory_ + " is full");
  return ok();
}

Result<void> Destination::ensure(const std::string& name,
                                 const std::shared_ptr<restic::Control>& control) const {
  MK_ASSIGN(const bool exists, has(name));
  if (exists) return ok();
  MK_TRY(check_writable());
  MK_ASSIGN(const auto snapshots, store_->list(name + "/snapshots"));
  MK_ASSIGN(const auto index, store_->list(name + "/index"));
  if (!index.empty() || !snapshots.empty())
    return restic::with_cause(
        restic::ErrorCause::kDamaged,
        Error(Reason::kInvalid, fmt::format("restic's repository {} has lost its file config", name)));
  // An interrupted creation leaves a key that protects nothing.
  MK_ASSIGN(const auto keys, store_->list(name + "/keys"));
  for (const FileStore::File& key : keys) MK_TRY(store_->remove(name + "/keys/" + key.name));
  auto created = restic::Restic(repository(name), "", control).init();
  // A check would report a repository that does not exist as damaged.
  if (created.ok() || restic::cause_of(created.error()) != restic::ErrorCause::kRepository) return created;
  return restic::with_cause(restic::ErrorCause::kOther, created.error());
}

Result<restic::Repository> repository_of(const instance::Options& options, const std::string& address,
                                         const std::string& name) {
  if (std::ranges::count(options.backup_destinations, address) == 0)
    return Error(Reason::kForbidden, "this node has no such backup destination");
  MK_ASSIGN(const Destination destination,
            Destination::open(options, address, options.paths().backup() + "/transit"));
  return destination.repository(name);
}

Result<void> check_settings(const instance::Options& options) {
  constexpr int kPauseSecondsMax = 3600;
  if (std::min({options.backup_retention, options.backup_retention_weekly, options.backup_retention_monthly,
                options.backup_bandwidth, options.backup_namespace_seconds, options.backup_node_seconds,
                options.backup_memory}) < 0)
    return Error(
        Reason::kInvalid,
        "--backup-retention, --backup-bandwidth and the other limits of backups must not be negative");
  if (options.backup_pause_seconds < 0 || options.backup_pause_seconds > kPauseSecondsMax)
    return Error(Reason::kInvalid, "--backup-pause-seconds must be between 0 and 3600");
  if (!options.backup_ssh_config.empty() &&
      (!options.backup_ssh_config.starts_with('/') || !has_only(options.backup_ssh_config, "/.-_+@")))
    return Error(Reason::kInvalid, "--backup-ssh-config must be an absolute path without spaces or quotes");
  if (auto schedule = api::CronSchedule::parse(options.backup_schedule_cron);
      !schedule.ok() && !options.backup_schedule_cron.empty())
    return std::move(schedule).error().wrap("--backup-schedule-cron");
  std::set<std::string> places;
  for (const std::string& text : options.backup_destinations) {
    MK_ASSIGN(const DestinationAddress address, DestinationAddress::parse(text));
    if (!places.insert(address.host + " " + address.port + " " + address.path).second)
      return bad_destination("names one place twice");
  }
  return ok();
}

}  // namespace mk::backup
