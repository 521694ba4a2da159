#include "serving/filtered_exchange.h"

#include <algorithm>

#include "mk/base/strings.h"
#include "mk/net/gzip.h"
#include "mk/rt/event.h"

namespace mk::gateway {
namespace {

constexpr int kCompressingMax = 256;  // each stream holds 256 KiB; further responses pass uncompressed

// Flushes after each piece, so that a stream reaches the client as it is produced.
class CompressingWriter final : public net::BodyWriter {
 public:
  CompressingWriter(std::unique_ptr<net::BodyWriter> inner, int& count)
      : inner_(std::move(inner)), count_(count) {
    ++count_;
  }
  ~CompressingWriter() override { --count_; }
  CompressingWriter(const CompressingWriter&) = delete;
  CompressingWriter& operator=(const CompressingWriter&) = delete;

  rt::Task<Result<void>> write(std::vector<SharedBytes> chunks) override {
    std::string out;
    for (const SharedBytes& each : chunks) gzip_.write(each.view(), out);
    gzip_.flush(out);
    return inner_->write({SharedBytes(std::move(out))});
  }
  rt::Task<Result<void>> finish() override {
    std::string out;
    gzip_.finish(out);
    std::vector<SharedBytes> last{SharedBytes(std::move(out))};
    MK_CO_TRY(co_await inner_->write(std::move(last)));
    co_return co_await inner_->finish();
  }
  void set_trailers(net::Headers trailers) override { inner_->set_trailers(std::move(trailers)); }

 private:
  std::unique_ptr<net::BodyWriter> inner_;
  int& count_;
  net::GzipWriter gzip_;
};

}  // namespace

rt::Task<> FilteredExchange::timed_out() {
  rt::Clock& clock = flow_.context.clock;
  silent_since_ = clock.mono();
  while (status_ == 0) {
    const rt::MonoTime deadline = silent_since_.value_or(clock.mono()) + flow_.response_timeout;
    if (clock.mono() >= deadline) co_return;
    co_await clock.sleep_until(deadline);
  }
  rt::Event never;
  co_await never.wait();
}

rt::Task<Result<std::string>> FilteredExchange::read_body() {
  silent_since_.reset();
  MK_CO_ASSIGN(std::string data, co_await inner_->read_body());
  silent_since_ = flow_.context.clock.mono();
  body_read_ += data.size();
  if (flow_.body_max > 0 && std::cmp_greater(flow_.request.body.size() + body_read_, flow_.body_max))
    co_return Error(Reason::kRequestEntityTooLarge, "Request Entity Too Large");
  co_return data;
}

bool FilteredExchange::has_error_page(int status) const {
  return status_ == 0 && std::ranges::any_of(flow_.error_pages,
                                             [status](const ErrorPages& each) { return each.takes(status); });
}

// The innermost Middleware takes the response, and those before it may take its page.
rt::Task<Result<void>> FilteredExchange::respond_with_error_page(int status) {
  while (!flow_.error_pages.back().takes(status)) flow_.error_pages.pop_back();
  const ErrorPages pages = std::move(flow_.error_pages.back());
  flow_.error_pages.pop_back();
  flow_.response_changes.resize(pages.outer_changes);
  co_return co_await respond(co_await pages.fetch(status));
}

void FilteredExchange::begin_response(int status, net::Headers& headers) {
  if (status_ == 0) status_ = status;
  const MatchBudget::Scope scope(flow_.matching);
  for (auto change = flow_.response_changes.rbegin(); change != flow_.response_changes.rend(); ++change)
    (*change)(headers);
}

bool FilteredExchange::compresses(net::Headers& headers, std::optional<std::int64_t> size) const {
  const Compression* options = flow_.compression;
  if (options == nullptr || status_ == 204 || status_ == 206 || status_ == 304 ||
      (size && std::cmp_less(*size, options->size_min)) || headers.has("Content-Encoding") ||
      headers.has("Content-Range") || flow_.context.compressing >= kCompressingMax)
    return false;
  const std::string_view written = headers.get("Content-Type");
  const std::string type = to_lower(trim(written.substr(0, written.find(';'))));
  if (type.starts_with("application/grpc") || std::ranges::count(options->excluded, type) > 0 ||
      (!options->included.empty() && std::ranges::count(options->included, type) == 0))
    return false;
  headers.set("Content-Encoding", "gzip");
  headers.remove("Content-Length");
  headers.remove("Accept-Ranges");
  return true;
}

rt::Task<Result<void>> FilteredExchange::respond(int status, net::Headers headers,
                                                 std::vector<SharedBytes> body) {
  if (has_error_page(status)) return respond_with_error_page(status);
  begin_response(status, headers);
  std::size_t size = 0;
  for (const SharedBytes& each : body) size += each.size();
  if (compresses(headers, size)) body = {SharedBytes(net::gzip(body))};
  return inner_->respond(status, std::move(headers), std::move(body));
}

rt::Task<Result<std::unique_ptr<net::BodyWriter>>> FilteredExchange::start(int status, net::Headers headers) {
  if (has_error_page(status)) {
    MK_CO_TRY(co_await respond_with_error_page(status));
    co_return Error(Reason::kGone, "an error page has replaced the response");
  }
  begin_response(status, headers);
  const bool is_compressed = compresses(headers, parse_int(headers.get("Content-Length")));
  MK_CO_ASSIGN(std::unique_ptr<net::BodyWriter> writer, co_await inner_->start(status, std::move(headers)));
  if (is_compressed)
    writer = std::make_unique<CompressingWriter>(std::move(writer), flow_.context.compressing);
  co_return writer;
}

rt::Task<Result<std::unique_ptr<net::RawStream>>> FilteredExchange::upgrade(std::string protocol,
                                                                            net::Headers headers) {
  begin_response(101, headers);
  return inner_->upgrade(std::move(protocol), std::move(headers));
}

}  // namespace mk::gateway
