#include "help_topics.h"

#include <algorithm>

namespace mk::cmd {

const std::vector<CommandGroup>& command_groups() {
  static const std::vector<CommandGroup> groups{
      {"Common commands", "kubectl compose status doctor history console config check images"},
      {"Data and alerts", "backup volume snapshot alert source"},
      {"Machines", "server agent token node members devices migrate"},
      {"Access and security", "kubeconfig certificate secrets-encrypt"},
      {"Repair", "support-bundle crictl stop-pods cleanup leave"},
      {"Other commands", "run completion version"},
  };
  return groups;
}

const std::vector<HelpTopic>& help_topics() {
  static const std::vector<HelpTopic> topics{
      {"server", {"--node-name shop --backup-destination /mnt/usb"}},
      {"agent", {"--join https://192.168.1.10:6443 --token TOKEN"}},
      {"run", {"--nodes 2 -- go test ./..."}},
      {"console", {"--port 8001"}},
      {"kubeconfig",
       {"--name anna --role view --ttl 30d", "--name bert --role edit --namespace shop,blog"},
       "name role namespace trust-group ttl address"},
      {"kubeconfig token",
       {"--name phone --role view --ttl 30d"},
       "name role namespace trust-group ttl address"},
      {"kubeconfig revoke", {"anna"}},
      {"compose up",
       {"--take-over", "-f compose.yaml -f production.yaml -p shop"},
       "file project-name env-file profiles node take-over leave-behind build pull timeout"},
      {"compose convert", {""}, "file project-name env-file profiles with-secrets"},
      {"compose down", {"-p shop"}, "file project-name env-file"},
      {"images push", {"shop.tar --name shop:v2"}, "name quiet"},
      {"images revert", {"shop", "shop cd197eb6d5a2"}},
      {"images import", {"shop.tar"}, "name"},
      {"images pull", {"nginx:1.27"}, "private-registry"},
      {"images remove", {"shop:v1"}},
      {"images prune", {""}, "all"},
      {"token create", {"--ttl 24h --print-join-command"}, "ttl print-join-command description groups"},
      {"token delete", {"x7k2p9"}},
      {"token rotate", {"agent"}, "new-token"},
      {"node remove", {"till", "till --lost", "192.168.1.22"}},
      {"members lead", {"ID"}},
      {"members remove", {"ID"}},
      {"snapshot save", {"--name before-upgrade"}, "name"},
      {"snapshot restore", {"/mnt/usb/SNAPSHOT"}, "token-file"},
      {"snapshot delete", {"SNAPSHOT"}},
      {"snapshot prune", {"--name on-demand --snapshot-retention 3"}, "name snapshot-retention"},
      {"backup list", {"", "--backup-destination /mnt/usb"}, "backup-destination backup-password-file"},
      {"backup password", {""}, "backup-destination backup-password-file"},
      {"backup delete", {"12"}, "foreign"},
      {"backup restore",
       {"--claim shop/db --in-place --at 2027-03-01", "--namespace shop --to-namespace shop-copy --dry-run",
        "--site --start --backup-destination /mnt/usb --backup-password-file password"},
       "at number start trial line in-place partial as to-namespace with-objects object plan activate "
       "dry-run "
       "skip-checks backup-destination backup-password-file"},
      {"backup history", {"shop/db"}},
      {"backup ls", {"shop/db /uploads --number 12"}, "at number"},
      {"backup get", {"shop/db /uploads/logo.png logo.png"}, "at number"},
      {"volume list", {"", "--deleted"}},
      {"volume adopt", {"shop/photos till /srv/photos"}},
      {"volume purge", {"shop/db"}},
      {"volume move", {"shop/db till --dry-run"}, "dry-run skip-checks"},
      {"volume undelete", {"shop/db --as db-old"}, "id in-place as to-namespace dry-run skip-checks"},
      {"volume verify", {"shop/db"}},
      {"volume recover", {"shop/db till"}},
      {"certificate rotate-service-account-key", {"ES256"}},
      {"migrate", {"--from k3s --dry-run"}},
      {"status", {"", "-o json", "--disk", "--ports"}},
      {"history", {"", "shop --since 12h"}},
      {"config", {"", "-o json"}},
      {"doctor", {"", "--network"}},
      {"alert silence", {"--namespace shop --for 2h"}, "reason namespace all for"},
      {"alert unsilence", {"--namespace shop"}, "reason namespace all"},
      {"source hold", {"", "3f2a9c1b7d40"}},
      {"source revision", {"shop/deploy"}},
      {"support-bundle", {"/tmp/mk-support.tar.gz"}},
      {"stop-pods", {"--shutdown-seconds 30"}},
      {"completion bash", {"-i"}},
      {"completion zsh", {"-i"}},
  };
  return topics;
}

HelpTopic help_topic(std::string_view name) {
  const auto found = std::ranges::find(help_topics(), name, &HelpTopic::name);
  return found == help_topics().end() ? HelpTopic{name} : *found;
}

}  // namespace mk::cmd
