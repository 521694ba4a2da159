#include "server/image_files.h"

#include <fcntl.h>
#include <sys/stat.h>

#include "mk/base/strings.h"
#include "mk/base/sys.h"
#include "mk/host/fs.h"
#include "mk/kubelet/image_commands.h"
#include "server/file_body.h"

namespace mk::kubelet {
namespace {

struct OpenedBlob {
  UniqueFd fd;
  std::int64_t size = 0;
};

Result<OpenedBlob> open_blob(const std::string& path) {
  OpenedBlob out;
  out.fd = UniqueFd(sys::open(path, O_RDONLY | O_CLOEXEC));
  struct stat info {};
  if (!out.fd || ::fstat(out.fd.get(), &info) != 0) return sys_error("open", path);
  out.size = info.st_size;
  return out;
}

Result<PackedFile> find_file(const ImageStore& images, const std::vector<std::string>& parts,
                             bool authorized) {
  if (parts.size() < 4) return Error(Reason::kNotFound, "404 page not found");
  const std::string& kind = parts[parts.size() - 2];
  const std::string name = join({parts.begin(), parts.end() - 2}, "/");
  if (kind == "manifests") return images.packed_manifest(name, parts.back(), authorized);
  if (kind == "blobs") return images.packed_blob(parts.back());
  return Error(Reason::kNotFound, "404 page not found");
}

// "bytes=100-": what a pull that was interrupted still lacks.
std::int64_t begin_of(const net::Request& request, std::int64_t size) {
  std::string_view range = request.headers.get("Range");
  if (!range.starts_with("bytes=") || !range.ends_with('-')) return 0;
  range = range.substr(6, range.size() - 7);
  const auto begin = parse_int(range).value_or(0);
  return begin > 0 && begin < size ? begin : 0;
}

}  // namespace

rt::Task<Result<void>> serve_image(rt::BlockingPool& pool, std::shared_ptr<net::Exchange> exchange,
                                   const ImageStore& images, std::vector<std::string> parts) {
  const bool authorized = net::Query(exchange->request().query()).get("authorized") == "true";
  MK_CO_ASSIGN(const PackedFile found, find_file(images, parts, authorized));
  co_return co_await send_packed_file(pool, std::move(exchange), found);
}

rt::Task<Result<void>> send_packed_file(rt::BlockingPool& pool, std::shared_ptr<net::Exchange> exchange,
                                        PackedFile found) {
  auto open = [path = found.path] { return open_blob(path); };
  MK_CO_ASSIGN(const OpenedBlob file, co_await pool.run(std::move(open)));
  const std::int64_t begin = begin_of(exchange->request(), file.size);
  net::Headers headers;
  headers.set("Content-Type", found.media_type);
  headers.set("Docker-Content-Digest", found.digest);
  if (begin > 0)
    headers.set("Content-Range", "bytes " + std::to_string(begin) + "-" + std::to_string(file.size - 1) +
                                     "/" + std::to_string(file.size));
  auto body = co_await exchange->start(begin > 0 ? 206 : 200, std::move(headers));
  if (!body.ok()) co_return ok();
  const std::int64_t end = exchange->request().method == "HEAD" ? begin : file.size;
  const auto sent = co_await write_file_body(pool, **body, file.fd.get(), begin, end);
  // One that was cut short is not finished: whoever asked sees that there is more to come.
  if (sent.ok() && *sent == end) (void)co_await (*body)->finish();
  co_return ok();
}

}  // namespace mk::kubelet
