#include "curl_library.h"

#include <dlfcn.h>

#include <type_traits>

namespace mk::net {
namespace {

#ifdef MK_STATIC
CurlLibrary load_library() {
  return {&curl_global_init,
          &curl_easy_init,
          &curl_easy_setopt,
          &curl_easy_perform,
          &curl_easy_getinfo,
          &curl_easy_reset,
          &curl_easy_cleanup,
          &curl_easy_strerror,
          &curl_slist_append,
          &curl_slist_free_all,
          ""};
}
#else
CurlLibrary load_library() {
  CurlLibrary out{};
  void* library = ::dlopen("libcurl.so.4", RTLD_NOW | RTLD_LOCAL);  // stays loaded
  if (library == nullptr) {
    out.failure = std::string("cannot load libcurl.so.4 (install libcurl4): ") + ::dlerror();
    return out;
  }
  const auto resolve = [&](auto& function, const char* name) {
    function = reinterpret_cast<std::remove_reference_t<decltype(function)> >(::dlsym(library, name));
    if (function == nullptr) out.failure = std::string("libcurl.so.4 lacks ") + name;
  };
  resolve(out.global_init, "curl_global_init");
  resolve(out.easy_init, "curl_easy_init");
  resolve(out.setopt, "curl_easy_setopt");
  resolve(out.perform, "curl_easy_perform");
  resolve(out.getinfo, "curl_easy_getinfo");
  resolve(out.reset, "curl_easy_reset");
  resolve(out.cleanup, "curl_easy_cleanup");
  resolve(out.strerror, "curl_easy_strerror");
  resolve(out.slist_append, "curl_slist_append");
  resolve(out.slist_free_all, "curl_slist_free_all");
  return out;
}
#endif

}  // namespace

const CurlLibrary& curl() {
  static const CurlLibrary kLibrary = [] {
    CurlLibrary loaded = load_library();
    if (loaded.failure.empty()) loaded.global_init(CURL_GLOBAL_DEFAULT);
    return loaded;
  }();
  return kLibrary;
}

}  // namespace mk::net
