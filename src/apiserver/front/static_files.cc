#include "front/static_files.h"

#include <fcntl.h>
#include <sys/stat.h>

#include "mk/base/strings.h"
#include "mk/base/sys.h"

namespace mk::apiserver {

UniqueFd open_static_file(const std::string& directory, const RequestInfo& request) {
  constexpr std::string_view kRoute = "/static/";
  if (!request.path.starts_with(kRoute) || request.method != "GET") return {};
  UniqueFd file(sys::open(directory, O_RDONLY | O_DIRECTORY | O_CLOEXEC));
  for (const auto name : split(std::string_view(request.path).substr(kRoute.size()), '/')) {
    if (!file || name.starts_with('.')) return {};
    file = UniqueFd(sys::openat(file.get(), std::string(name), O_RDONLY | O_NONBLOCK | O_CLOEXEC));
  }
  struct stat status {};
  if (!file || ::fstat(file.get(), &status) != 0 || !S_ISREG(status.st_mode)) return {};
  return file;
}

rt::Task<> send_static_file(Call& call, UniqueFd file) {
  constexpr std::size_t kPiece = 16 << 10;  // all that a slow client holds
  call.status = 200;
  auto body = co_await call.exchange->start(200, answer_headers(call, "application/octet-stream"));
  if (!body.ok()) co_return;
  for (;;) {
    std::string piece(kPiece, '\0');
    const auto size = ::read(file.get(), piece.data(), piece.size());
    if (size == 0) (void)co_await (*body)->finish();
    if (size <= 0) co_return;
    piece.resize(static_cast<std::size_t>(size));
    std::vector<SharedBytes> chunks(1, SharedBytes(std::move(piece)));
    if (!(co_await (*body)->write(std::move(chunks))).ok()) co_return;
  }
}

}  // namespace mk::apiserver
