#pragma once

#include <curl/curl.h>

#include <string>

// libcurl's handles keep their connections open. Between transfers they wait here, for ten seconds at most.
// libcurl cannot compare the CAs of two transfers, so `trust` must identify the CAs, the client certificate
// and key, and whether the server's certificate is verified. These functions are thread-safe.
namespace mk::net {

CURL* take_curl_handle(const std::string& trust);  // a new one if none waits; nullptr if that fails
void keep_curl_handle(CURL* handle, std::string trust);

}  // namespace mk::net
