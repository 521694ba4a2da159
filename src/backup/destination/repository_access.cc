#include "destination/repository_access.h"

#include <algorithm>
#include <boost/asio/this_coro.hpp>
#include <boost/json/array.hpp>
#include <boost/json/object.hpp>
#include <exception>

#include "mk/api/json.h"
#include "mk/base/log.h"
#include "mk/base/strings.h"
#include "mk/pki/sha256.h"

namespace mk::backup {
namespace {

using restic::FileResponse;
using restic::is_file_id;

// `range` is empty, "bytes=FIRST-" or "bytes=FIRST-LAST".
Result<FileResponse> read_range(const FileStore& store, const std::string& path, std::string_view range) {
  auto bytes = store.read(path);
  if (!bytes.ok())
    return bytes.error().is(Reason::kNotFound) ? Result<FileResponse>(FileResponse{404}) : bytes.error();
  if (range.empty()) return FileResponse{200, std::move(*bytes)};
  const auto bounds = split(range.substr(range.find('=') + 1), '-');
  const std::int64_t size = std::ssize(*bytes), first = parse_int(bounds.front()).value_or(-1);
  const std::int64_t last =
      bounds.back().empty() ? size - 1 : std::min(size - 1, parse_int(bounds.back()).value_or(-1));
  if (bounds.size() != 2 || first < 0 || last < first) return FileResponse{416};
  return FileResponse{
      206, bytes->substr(static_cast<std::size_t>(first), static_cast<std::size_t>(last - first + 1))};
}

Result<FileResponse> list_files(const FileStore& store, const std::string& directory) {
  MK_ASSIGN(const auto files, store.list(directory));
  api::JsonArray out;
  for (const FileStore::File& file : files)
    if (is_file_id(file.name)) out.push_back(api::JsonObject{{"name", file.name}, {"size", file.size}});
  return FileResponse{200, api::to_json(api::Json(std::move(out)))};
}

}  // namespace

Result<FileResponse> RepositoryAccess::serve(const restic::FileRequest& request) {
  using Action = restic::NodeJob::Action;
  const std::lock_guard lock(mutex_);
  const FileResponse forbidden{403};
  const auto item = std::ranges::find_if(job_.items, [&request](const restic::JobItem& each) {
    return !each.repository.empty() && request.path.starts_with(each.repository + "/");
  });
  if (is_closed_ || item == job_.items.end() || job_.action == Action::kDiscard) return forbidden;
  const std::string rest = request.path.substr(item->repository.size() + 1);
  const bool reads = request.method == "GET" || request.method == "HEAD";
  if (rest == "config") return reads ? read_range(*store_, request.path, request.range) : forbidden;
  const auto parts = split(rest, '/');
  const std::string type(parts.front()), name(parts.back());
  if (parts.size() != 2 ||
      (type != "data" && type != "index" && type != "keys" && type != "locks" && type != "snapshots"))
    return forbidden;
  // A partial restore runs `restic check` only to learn which blobs the indexes lack.
  if (reads && rest == "data/" && job_.is_partial) return FileResponse{200, "[]"};
  if (name.empty())
    return reads && type != "data" ? list_files(*store_, item->repository + "/" + type) : forbidden;
  if (!is_file_id(name)) return forbidden;
  if (reads) return read_range(*store_, path_in(item->repository, type, name), request.range);
  if (job_.action != Action::kSave && job_.action != Action::kSaveUnused) return forbidden;
  if (request.method == "DELETE" && type == "locks") return guard_of(*item).remove_lock(name);
  if (request.method != "POST" || type == "keys") return forbidden;
  pki::Sha256 hash;
  hash.update(request.body);
  if (hash.hex() != name) return FileResponse{400, "the name of a file is not its SHA-256"};
  return guard_of(*item).add(type, name, request.body);
}

UploadGuard& RepositoryAccess::guard_of(const restic::JobItem& item) {
  constexpr std::size_t kIdleIdsMax = 1 << 20;
  std::size_t idle = 0;
  for (auto& [repository, guard] : guards_) {
    if (repository == item.repository) continue;
    idle += guard.known_ids();
    if (idle > kIdleIdsMax) guard.drop_known_ids();
  }
  return guards_.try_emplace(item.repository, *store_, item.repository, item.password, job_.tag, scratch_)
      .first->second;
}

Result<void> RepositoryAccess::close() {
  const std::lock_guard lock(mutex_);
  is_closed_ = true;
  Result<void> out;
  for (auto& [repository, guard] : guards_)
    if (auto cleaned = guard.clean_up(); !cleaned.ok()) out = std::move(cleaned);
  return out;
}

// The thread goes on if the destination is slow. What a failure leaves behind has passed the guard.
rt::Task<Result<void>> close_after(rt::Task<Result<void>> job, std::shared_ptr<RepositoryAccess> access,
                                   rt::BlockingPool& pool, rt::Clock& clock) {
  Result<void> out;
  std::exception_ptr interruption;
  try {
    out = co_await std::move(job);
  } catch (...) {
    interruption = std::current_exception();
  }
  if (interruption) co_await boost::asio::this_coro::reset_cancellation_state();
  const auto close = [access] { return access->close(); };
  const std::chrono::seconds patience(interruption ? 5 : 600);
  const auto closed = co_await rt::with_timeout(clock, patience, pool.run(close));
  if (closed && !closed->ok())
    Log("node").warn("cannot remove the files of an interrupted upload", "error", closed->error().message());
  if (interruption) std::rethrow_exception(interruption);
  co_return out;
}

}  // namespace mk::backup
