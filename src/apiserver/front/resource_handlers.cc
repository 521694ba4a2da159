#include "front/resource_handlers.h"

#include "custom_resources/custom_resource.h"
#include "errors/status.h"
#include "front/connect_options.h"
#include "front/request_limits.h"
#include "http/list_response.h"
#include "http/resource_request.h"
#include "strategies/answers.h"

namespace mk::apiserver {

using api::Json;
using api::Object;

namespace {

void warn_of_deprecation(Call& call) {
  if (const auto* custom = custom_of(*call.resource); custom && !custom->deprecation_warning().empty())
    call.warnings.push_back(custom->deprecation_warning());
  if (const auto built_in = deprecation_of(call.resource->gvr); !built_in.empty())
    call.warnings.emplace_back(built_in);
  call.deprecated = !call.warnings.empty();
  if (call.deprecated && call.annotations != nullptr) (*call.annotations)["k8s.io/deprecated"] = "true";
}

}  // namespace

rt::Task<> ResourceHandlers::handle(Call& call) {
  auto answered = NodeProxy::handles(call.info) ? co_await connect(call) : co_await answer(call);
  if (!answered.ok()) co_await answer_error(call, std::move(answered).error());
}

rt::Task<Result<void>> ResourceHandlers::connect(Call& call) {
  if (Json options = connect_options(call); !options.is_null()) {
    MK_CO_ASSIGN(WriteContext context, write_context_of(call));
    context.now = rt::format_time(registry_.clock().now());
    MK_CO_TRY(co_await registry_.admit(context, "CONNECT", options));
  }
  co_await nodes_.handle(call);
  co_return ok();
}

rt::Task<Result<void>> ResourceHandlers::answer(Call& call) {
  const RequestInfo& info = call.info;
  MK_CO_TRY(Verbs::check(*call.resource, info.verb, info.name, info.subresource));
  warn_of_deprecation(call);
  if (info.verb == "watch") co_return co_await watch(call);
  // What is not stored is no Table.
  if (call.accepted.transform != Transform::kNone && info.verb == "create" &&
      virtuals_.find(call.resource->gvr, info.subresource) != nullptr) {
    MK_CO_ASSIGN(call.accepted, negotiate(call.exchange->request().headers.get("Accept"), false));
  }
  MemoryBudget& budget = registry_.cacher().budget();
  MK_CO_TRY(check_room_to_parse(call, budget));
  MK_CO_ASSIGN(ResourceRequest request, resource_request_of(call));
  std::optional<Reservation> memory;
  if (const std::size_t bytes = working_memory(call, request.body, registry_.cacher()); bytes > 0)
    MK_CO_TRY(memory.emplace(budget, call.user.name).require(bytes));
  auto reply = co_await verbs_.answer(request);
  if (!request.context.warnings.empty())
    call.warnings = bounded_warnings(std::move(request.context.warnings));
  if (!reply.ok()) co_return std::move(reply).error();
  co_return co_await send(call, std::move(reply).value());
}

rt::Task<Result<void>> ResourceHandlers::send(Call& call, ResourceReply reply) {
  if (!reply.object)
    co_return co_await answer_list(call, std::move(reply.list), registry_.cacher(), list_turns_,
                                   registry_.clock());
  const api::Gvr& gvr = call.resource->gvr;
  if (reply.gone && !answers_deleted(gvr)) {
    const Json status = success_status(gvr.group, gvr.resource, reply.object.name(), reply.object.uid());
    call.accepted.transform = Transform::kNone;
    co_await answer_json(call, 200, status);
  } else if (call.info.method == "PATCH" && gvr.resource == "leases" &&
             call.exchange->request().headers.get("Prefer") == "return=minimal") {
    call.status = 204;  // RFC 7240; the full response would be most of an idle agent's traffic
    (void)co_await call.exchange->respond(204, net::Headers(), std::vector<SharedBytes>());
  } else {
    co_await answer_object(call, reply.created ? 201 : 200, std::move(reply.object));
  }
  co_return ok();
}

}  // namespace mk::apiserver
