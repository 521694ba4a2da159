#include "repository_access.h"

#include <algorithm>
#include <boost/json/array.hpp>
#include <boost/json/object.hpp>

#include "mk/api/json.h"
#include "mk/base/strings.h"
#include "mk/pki/sha256.h"

namespace mk::backup {
namespace {

using restic::FileResponse;

bool is_file_id(std::string_view name) {
  return name.size() == 64 && name.find_first_not_of("0123456789abcdef") == std::string_view::npos;
}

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

Result<FileResponse> serve_repository(const FileStore& store, const restic::NodeJob& job,
                                      const restic::FileRequest& request) {
  using Action = restic::NodeJob::Action;
  const FileResponse forbidden{403};
  const auto item = std::ranges::find_if(job.items, [&request](const restic::JobItem& each) {
    return !each.repository.empty() && request.path.starts_with(each.repository + "/");
  });
  if (item == job.items.end() || job.action == Action::kDiscard) return forbidden;
  const std::string rest = request.path.substr(item->repository.size() + 1);
  const bool reads = request.method == "GET" || request.method == "HEAD";
  if (rest == "config") return reads ? read_range(store, request.path, request.range) : forbidden;
  const auto parts = split(rest, '/');
  const std::string type(parts.front()), name(parts.back()), directory = item->repository + "/" + type;
  if (parts.size() != 2 ||
      (type != "data" && type != "index" && type != "keys" && type != "locks" && type != "snapshots"))
    return forbidden;
  if (name.empty()) return reads && type != "data" ? list_files(store, directory) : forbidden;
  if (!is_file_id(name)) return forbidden;
  const std::string path = directory + "/" + (type == "data" ? name.substr(0, 2) + "/" : "") + name;
  if (reads) return read_range(store, path, request.range);
  if (job.action != Action::kSave && job.action != Action::kSaveUnused) return forbidden;
  if (request.method == "DELETE" && type == "locks") {
    MK_TRY(store.remove(path));
    return FileResponse{200};
  }
  if (request.method != "POST" || type == "keys") return forbidden;
  pki::Sha256 hash;
  hash.update(request.body);
  if (hash.hex() != name) return FileResponse{400};
  MK_TRY(store.write(path, request.body));
  return FileResponse{200};
}

}  // namespace mk::backup
