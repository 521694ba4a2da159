#include "mk/restic/node_job.h"

#include <boost/json/array.hpp>
#include <boost/json/object.hpp>

#include "mk/api/record.h"
#include "mk/base/strings.h"
#include "mk/base/terminal_text.h"
#include "mk/base/utf8.h"
#include "mk/restic/restic.h"

namespace mk::restic {
namespace {

using api::Json;
using api::JsonObject;

constexpr std::size_t kHeaderMax = 4 << 20, kTextMax = 1000, kPiece = 256 << 10;

JsonObject header_of(const NodeJob& job) {
  JsonObject out = api::record::encode(job).get_object();
  out.insert({{"type", "job"}, {"action", static_cast<int>(job.action)}});
  return out;
}

JsonObject header_of(const Progress& progress) {
  return {
      {"type", "progress"}, {"volume", progress.volume}, {"done", progress.done}, {"total", progress.total}};
}

template <class Record>
void bound_texts(Record& record) {
  Record::fields([&record]<class Member>(const char* /*name*/, Member Record::*member) {
    if constexpr (std::same_as<Member, std::string>)
      record.*member = terminal_text(utf8_head(to_valid_utf8(record.*member), kTextMax));
  });
}

JsonObject header_of(Outcome outcome) {
  bound_texts(outcome);
  for (std::string& name : outcome.mounts) name = to_valid_utf8(name);
  JsonObject out = api::record::encode(outcome).get_object();
  out["type"] = "outcome";
  return out;
}

JsonObject header_of(const FileRequest& request) {
  return {{"type", "request"}, {"method", request.method}, {"path", request.path}, {"range", request.range}};
}

JsonObject header_of(const FileResponse& response) {
  return {{"type", "response"}, {"status", response.status}};
}

JsonObject header_of(const JobEnd& end) {
  return {{"type", "end"}, {"error", to_valid_utf8(end.error)}};
}

std::string bounded_text(const Json& json, std::string_view key) {
  return terminal_text(utf8_head(api::str(json, key), kTextMax));
}

// An id becomes an argument of restic.
bool has_plain_id(const std::string& id) {
  return id.empty() || is_snapshot_id(id);
}

Error malformed_message() {
  return Error(Reason::kBadRequest, "a message of the volume job is malformed");
}

Result<JobMessage> decode_job(const Json& json) {
  const std::int64_t action = api::num(json, "action", -1);
  NodeJob job;
  if (action < 0 || action > static_cast<int>(NodeJob::Action::kSample) ||
      !api::record::decode_into(json, job))
    return malformed_message();
  job.action = static_cast<NodeJob::Action>(action);
  job.tag = bounded_text(json, "tag");
  for (const std::int64_t each : {job.pause_seconds, job.seconds, job.memory_mib})
    if (each < 0 || each > INT32_MAX) return malformed_message();
  for (JobItem& item : job.items) {
    bound_texts(item);
    if (!has_plain_id(item.snapshot) || item.repository.find("..") != std::string::npos)
      return malformed_message();
  }
  return JobMessage(std::move(job));
}

Result<JobMessage> decode_message(const Json& json, std::string body) {
  const auto type = api::str(json, "type");
  const auto text = [&json](std::string_view key) { return bounded_text(json, key); };
  if (type == "job") return decode_job(json);
  if (type == "progress")
    return JobMessage(Progress{text("volume"), api::num(json, "done"), api::num(json, "total")});
  if (type == "request")
    return JobMessage(FileRequest{text("method"), text("path"), text("range"), std::move(body)});
  if (type == "response")
    return JobMessage(FileResponse{static_cast<int>(api::num(json, "status")), std::move(body)});
  if (type == "end") return JobMessage(JobEnd{text("error")});
  Outcome outcome;
  if (type != "outcome" || !api::record::decode_into(with_known_cause(json), outcome) ||
      !has_plain_id(outcome.snapshot) || !has_plain_id(outcome.base))
    return malformed_message();
  bound_texts(outcome);
  for (auto* names : {&outcome.lost_files, &outcome.mounts}) {
    names->resize(std::min(names->size(), kLostNamesMax));
    for (std::string& name : *names)
      name = std::string(utf8_head(replace_all(terminal_text(name), "\n", " "), kLostNameMax));
  }
  return JobMessage(std::move(outcome));
}

}  // namespace

rt::Task<Result<void>> JobChannel::send(JobMessage message) {
  while (is_sending_) co_await sent_.wait();
  if (is_broken_) co_return Error(Reason::kServiceUnavailable, "the connection of the volume job is broken");
  is_sending_ = is_broken_ = true;
  const auto release = [](JobChannel* channel) {
    channel->is_sending_ = false;
    channel->sent_.notify_all();
  };
  const std::unique_ptr<JobChannel, decltype(release)> turn(this, release);
  std::string body;
  if (auto* request = std::get_if<FileRequest>(&message)) body = std::move(request->body);
  if (auto* response = std::get_if<FileResponse>(&message)) body = std::move(response->body);
  JsonObject header = std::visit([](const auto& each) { return header_of(each); }, message);
  header["size"] = body.size();
  MK_CO_TRY(co_await stream_->write_all(api::to_json(Json(std::move(header))) + "\n"));
  for (std::size_t at = 0; at < body.size(); at += kPiece)
    MK_CO_TRY(co_await stream_->write_all(body.substr(at, kPiece)));
  if (std::holds_alternative<JobEnd>(message)) co_await stream_->flush();
  is_broken_ = false;
  co_return ok();
}

rt::Task<Result<void>> JobChannel::fill() {
  MK_CO_ASSIGN(const std::string piece, co_await stream_->read_some(kPiece));
  if (piece.empty()) co_return Error(Reason::kServiceUnavailable, "the connection was closed");
  input_ += piece;
  co_return ok();
}

rt::Task<Result<JobMessage>> JobChannel::receive() {
  std::size_t end = input_.find('\n');
  while (end == std::string::npos) {
    const std::size_t searched = input_.size();
    if (searched > kHeaderMax) co_return malformed_message();
    MK_CO_TRY(co_await fill());
    end = input_.find('\n', searched);
  }
  MK_CO_ASSIGN(const Json header, api::parse_json(std::string_view(input_).substr(0, end),
                                                  {limits::kNodeResponse, "the jobs of nodes"}));
  input_.erase(0, end + 1);
  const std::int64_t claimed = api::num(header, "size");
  if (claimed < 0 || claimed > static_cast<std::int64_t>(kFileMax)) co_return malformed_message();
  const auto size = static_cast<std::size_t>(claimed);
  if (size > input_.size()) input_.reserve(size + kPiece);
  while (input_.size() < size) MK_CO_TRY(co_await fill());
  std::string body;
  if (size > 0) {
    body = std::exchange(input_, input_.substr(size));
    body.resize(size);
  }
  co_return decode_message(header, std::move(body));
}

}  // namespace mk::restic
