#include "settings/config_file.h"

#include <algorithm>
#include <filesystem>

#include "mk/api/settings_file.h"
#include "mk/base/argument.h"
#include "mk/base/c_string.h"
#include "mk/base/files.h"
#include "mk/base/strings.h"
#include "settings/flag_table.h"
#include "settings/unsupported.h"

namespace mk::kubelet {
namespace {

bool has_nested_fields(const std::string& name) {
  return std::ranges::any_of(kubelet_flags(), [prefix = name + "."](const KubeletFlag& flag) {
    return flag.field.starts_with(prefix);
  });
}

Result<std::string> read_priorities(api::SettingsFile& file, const api::Setting& list) {
  if (list.kind != api::Setting::Kind::kList) return file.error(list, "must be a list");
  std::vector<std::string> out;
  for (const api::Setting& element : list.children) {
    MK_ASSIGN(const auto entries, file.entries(element));
    std::map<std::string, std::string> values{{"priority", "0"}, {"shutdownGracePeriodSeconds", "0"}};
    for (const api::Setting* entry : entries) {
      if (!values.contains(entry->key)) return file.error(*entry, "is an unknown field");
      MK_ASSIGN(values[entry->key], file.text(*entry));
    }
    out.push_back(values["priority"] + "=" + values["shutdownGracePeriodSeconds"]);
  }
  return join(out, ",");
}

// Gathers the fields of all files.
class KubeletConfig {
 public:
  Result<void> read(const std::string& path) {
    auto bytes = read_file(path);
    if (!bytes.ok()) return std::move(bytes).error().wrap("cannot read the kubelet's configuration file");
    MK_ASSIGN(api::SettingsFile file, api::SettingsFile::parse(path, *bytes));
    MK_TRY(read_fields(file, file.root(), ""));
    out_.warnings.insert(out_.warnings.end(), file.warnings().begin(), file.warnings().end());
    return ok();
  }

  ExpandedArguments with_flags(const std::vector<std::string>& flags,
                               const std::string& default_thresholds) && {
    if (merges_default_eviction_ && values_.contains("eviction-hard"))
      for (const auto threshold : split(default_thresholds, ','))
        values_["eviction-hard"].emplace(threshold.substr(0, threshold.find('<')), threshold);
    for (const std::string& flag : flags) {
      values_.erase(std::string(Argument(flag).name));
      out_.origins.erase(std::string(Argument(flag).name));
    }
    for (const auto& [flag, by_key] : values_) {
      std::vector<std::string> parts;
      for (const auto& [key, part] : by_key) parts.push_back(part);
      out_.arguments.push_back(flag + "=" + join(parts, ","));
    }
    out_.arguments.insert(out_.arguments.end(), flags.begin(), flags.end());
    return std::move(out_);
  }

 private:
  Result<void> read_fields(api::SettingsFile& file, const api::Setting& map, const std::string& prefix) {
    MK_ASSIGN(const auto entries, file.entries(map));
    for (const api::Setting* entry : entries) {
      const std::string name = prefix + entry->key;
      const auto flags = kubelet_flags();
      const auto field = std::ranges::find(flags, name, &KubeletFlag::field);
      if (field != flags.end() && !name.empty()) {
        if (!entry->is_null) MK_TRY(read_field(file, *entry, *field));
      } else if (has_nested_fields(name)) {
        MK_TRY(read_fields(file, *entry, name + "."));
      } else if (name == "kind") {
        if (entry->text != "KubeletConfiguration") return file.error(*entry, "must be KubeletConfiguration");
      } else if (name == "apiVersion") {
        if (!entry->text.starts_with("kubelet.config.k8s.io/"))
          return file.error(*entry, "must be kubelet.config.k8s.io/v1beta1");
      } else if (name == "mergeDefaultEvictionSettings") {
        MK_ASSIGN(merges_default_eviction_, file.flag(*entry));
      } else if (!is_unsupported_field(name)) {
        file.warn(*entry, "is an unknown or misplaced field and is ignored");
      } else if (!entry->is_empty()) {
        file.warn(*entry, "has no effect: mk does not support this setting");
      }
    }
    return ok();
  }

  Result<void> read_field(api::SettingsFile& file, const api::Setting& entry, const KubeletFlag& field) {
    const std::string flag(field.name);
    std::string value;
    if (field.form == FieldForm::kSwitch) {
      MK_ASSIGN(const bool on, file.flag(entry));
      value = on ? "true" : "false";
    } else if (field.form == FieldForm::kList) {
      MK_ASSIGN(const auto elements, file.texts(entry));
      value = join(elements, ",");
    } else if (field.form == FieldForm::kText || field.form == FieldForm::kZeroIsUnset) {
      MK_ASSIGN(value, file.text(entry));
    } else if (field.form == FieldForm::kPriorities) {
      MK_ASSIGN(value, read_priorities(file, entry));
    } else {
      return read_map(file, entry, field);
    }
    if (value.empty() || (field.form == FieldForm::kZeroIsUnset && (value == "0" || value == "0s"))) {
      values_.erase(flag);
    } else if (const std::string advice(unenforced_protection(flag, value)); !advice.empty()) {
      out_.unapplied.push_back(file.place(entry) + " asks for protection that mk cannot provide: " + advice);
    } else if (const std::string why = idle_argument(flag, value); !why.empty()) {
      file.warn(entry, "has no effect: " + why);
    } else {
      values_[flag][""] = value;
      out_.origins[flag] = file.place(entry);
    }
    return ok();
  }

  Result<void> read_map(api::SettingsFile& file, const api::Setting& map, const KubeletFlag& field) {
    MK_ASSIGN(const auto entries, file.entries(map));
    auto& parts = values_[std::string(field.name)];
    out_.origins[std::string(field.name)] = file.place(map);
    for (const api::Setting* entry : entries) {
      const bool is_resources = field.form == FieldForm::kResources;
      const bool is_known = is_resources ? is_reservable(entry->key) : is_signal(entry->key);
      if (!is_known && field.form != FieldForm::kOptions) {
        file.warn(*entry, is_resources ? "is ignored: mk reserves cpu, memory, ephemeral-storage and pid"
                                       : "is ignored: mk has no such eviction signal");
        continue;
      }
      MK_ASSIGN(const std::string value, file.text(*entry));
      parts[entry->key] = entry->key + (field.form == FieldForm::kThresholds ? "<" : "=") + value;
      if (entry->is_null) parts.erase(entry->key);
    }
    return ok();
  }

  std::map<std::string, std::map<std::string, std::string>> values_;  // by flag, then by the key in its map
  bool merges_default_eviction_ = false;
  ExpandedArguments out_;
};

Result<std::vector<std::string>> drop_in_files(const std::string& directory) {
  std::vector<std::string> out;
  std::error_code code;
  for (std::filesystem::recursive_directory_iterator at(c_string(directory), code), end; !code && at != end;
       at.increment(code))
    if (at->path().extension() == ".conf") out.push_back(at->path());
  if (code)
    return Error(Reason::kInvalid,
                 "cannot read the kubelet's config-dir " + directory + ": " + code.message());
  std::sort(out.begin(), out.end());
  return out;
}

}  // namespace

Result<ExpandedArguments> expand_config_files(const std::vector<std::string>& arguments,
                                              const std::string& default_thresholds) {
  std::string file, directory;
  std::vector<std::string> flags;
  for (const std::string& text : arguments) {
    const Argument argument(text);
    if (argument.name == "config") {
      file = argument.value;
    } else if (argument.name == "config-dir") {
      directory = argument.value;
    } else {
      flags.push_back(text);
    }
  }
  KubeletConfig config;
  if (!file.empty()) MK_TRY(config.read(file));
  if (!directory.empty()) {
    MK_ASSIGN(const auto drop_ins, drop_in_files(directory));
    for (const std::string& path : drop_ins) MK_TRY(config.read(path));
  }
  return std::move(config).with_flags(flags, default_thresholds);
}

}  // namespace mk::kubelet
