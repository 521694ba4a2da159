#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "mk/base/result.h"
#include "mk/net/http.h"

// The one spelling of a request that both chooses its route and reaches the pod.
namespace mk::gateway {

// Decodes unreserved characters, writes other escapes in upper case (RFC 3986, section 6.2.2), and encodes
// every byte that a path may not contain, including a "%" that begins no escape.
std::string normalize_escapes(std::string_view path);

// A normalized path as the expressions of nginx and Traefik see its letters: "/b%C3%BCro" is "/büro". Escapes
// of ASCII stay. nullopt: the path has no other escapes.
std::optional<std::string> decode_letters(std::string_view path);

// Also removes dot segments and empty segments. The result ends with a slash if `path` does.
// kBadRequest: the path is not absolute, has a fragment, a control character or a broken escape, or has a
// ".." that only some backends would resolve, as in "..%2F", "..%5C" and "..;".
Result<std::string> normalize_path(std::string_view path);

// The path as a lenient backend reads it: decoded, without dot segments, empty segments and ";parameters".
std::string resolved_path(std::string_view path);

// The request with a normalized path and without its body; nullopt if the request needs no change. The host
// of an absolute target ("http://shop.example/a") replaces the Host header, and a host loses its final dot.
// The query is never changed.
Result<std::optional<net::Request>> normalize_request(const net::Request& request);

}  // namespace mk::gateway
