#pragma once

#include <atomic>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "images/image_layers.h"
#include "images/install.h"
#include "mk/rt/blocking.h"
#include "mk/rt/clock.h"
#include "mk/rt/event.h"
#include "mk/rt/group.h"
#include "mk/rt/loop.h"
#include "mk/runtime/runtime.h"

namespace mk::runtime {

// A caching proxy is silent until it has a large layer itself; containerd waits as long.
inline constexpr net::CurlLimits kPullLimits{10, 300};

// There while the node shares its images, for `mk images`, which adds to the store beside it.
std::string sharing_mark(const std::string& data_dir);

// ImageStore on disk: <data_dir>/images (index, configs, partial blobs) and <data_dir>/layers (unpacked).
// Packed layers are deleted once unpacked. Lives on the loop's thread; the work is done on threads of its
// own, which a hanging registry may occupy without keeping container operations waiting.
class LocalImages final : public ImageStore, public ImageLayers {
 public:
  LocalImages(rt::Loop& loop, const std::string& data_dir, Registries registries,
              net::CurlLimits limits = kPullLimits, bool share = false);
  ~LocalImages() override;  // aborts transfers; what was received is kept for the next attempt

  Result<void> open();  // reads the index
  // Sets the SELinux label of the files that mount() shows.
  void label_mounts(std::string label) { mount_label_ = std::move(label); }
  // Checks every layer, and repairs what the tarballs in the images' directory can (store_repair.cc).
  rt::Task<> verify(LayerCheck depth);
  void start_verifying(rt::Clock& clock) { group_.spawn("verify images", keep_verifying(clock)); }

  std::optional<ImageInfo> find(const std::string& reference) const override;
  std::optional<ImageInfo> find_for_pod(const std::string& reference,
                                        const std::vector<RegistryAuth>& credentials) override;
  std::vector<ImageInfo> list() const override;
  rt::Task<Result<ImageInfo>> pull(std::string reference, std::vector<RegistryAuth> credentials) override;
  rt::Task<Result<ImageInfo>> pull_pushed(std::string reference, std::vector<ImagePeer> servers) override;
  std::optional<PullProgress> progress(const std::string& reference) const override;
  rt::Task<Result<std::vector<ImageInfo>>> import(std::string path, std::string name) override;
  std::vector<std::string> imported_files() const override;  // store_backup.cc
  rt::Task<Result<void>> adopt(std::string directory) override;
  rt::Task<Result<void>> remove(std::string id) override;
  rt::Task<> discard(UnfinishedPulls which) override;
  rt::Task<Result<void>> mount(std::string id, std::string path, std::int64_t first_user) override;

  Result<PackedFile> packed_manifest(const std::string& name, const std::string& version,
                                     bool authorized) const override;
  Result<PackedFile> packed_blob(const std::string& digest) const override;

  std::optional<std::vector<std::string>> layer_folders(const std::string& id) const override;
  const std::string& layers_dir() const override { return parts_->layers.dir(); }
  std::vector<std::string> volumes(const std::string& id) const override;
  std::vector<std::string> health_check(const std::string& id) const override;

 private:
  struct Pull {
    std::shared_ptr<ImageJob> job;  // until there is a result
    int callers = 0;
    rt::Event changed;
    std::optional<Result<ImageInfo>> result;
  };

  const StoredImage* lookup(const std::string& reference) const;
  // Starts a pull, or waits for an equal one.
  rt::Task<Result<ImageInfo>> join_pull(std::string reference, std::vector<RegistryAuth> credentials,
                                        std::vector<ImagePeer> servers);
  rt::Task<> run_pull(std::string key, std::shared_ptr<Pull> pull, Reference reference,
                      std::vector<RegistryAuth> credentials);
  // Returns the stored image if the registry confirms it for these credentials; nullopt: it must be pulled.
  rt::Task<std::optional<StoredImage>> confirm(std::shared_ptr<ImageJob> job, Reference reference,
                                               std::vector<RegistryAuth> credentials);
  rt::Task<Result<ImageInfo>> fetch(std::shared_ptr<ImageJob> job, Reference reference,
                                    std::vector<RegistryAuth> credentials);
  rt::Task<Result<void>> sweep(UnfinishedPulls which);
  rt::Task<> keep_verifying(rt::Clock& clock);

  std::shared_ptr<ImageParts> parts_;  // shared with work that outlives a cancelled caller
  mutable ImageIndex index_;
  std::map<std::string, std::shared_ptr<Pull>> pulls_;
  std::map<std::string, std::weak_ptr<ImageJob>> imports_;  // by path
  const std::shared_ptr<std::atomic<bool>> stop_verifying_ = std::make_shared<std::atomic<bool>>(false);
  std::string mount_label_;
  rt::Group group_;
  // The pools are separate so that slow downloads delay neither the check of a stored image nor work on the
  // disk. They are the last members because they wait for their threads.
  rt::BlockingPool downloads_, checks_, disk_work_;
};

}  // namespace mk::runtime
