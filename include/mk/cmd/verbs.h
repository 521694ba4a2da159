#pragma once

#include <string>
#include <vector>

namespace mk::cmd {

// The verbs of the command line: arguments behind the verb in, exit code out.
int server(std::vector<std::string> arguments);
int agent(std::vector<std::string> arguments);
int run_program(std::vector<std::string> arguments);
int kubectl(std::vector<std::string> arguments);
int console(std::vector<std::string> arguments);
int kubeconfigs(std::vector<std::string> arguments);
int compose_project(std::vector<std::string> arguments);
int images(std::vector<std::string> arguments);
int devices(std::vector<std::string> arguments);
int token(std::vector<std::string> arguments);
int nodes(std::vector<std::string> arguments);
int members(std::vector<std::string> arguments);
int snapshot(std::vector<std::string> arguments);
int backups(std::vector<std::string> arguments);
int volumes(std::vector<std::string> arguments);
int secrets_encrypt(std::vector<std::string> arguments);
int certificate(std::vector<std::string> arguments);
int show_config(std::vector<std::string> arguments);
int show_status(std::vector<std::string> arguments);
int show_history(std::vector<std::string> arguments);
int check(std::vector<std::string> arguments);
int doctor(std::vector<std::string> arguments);
int alert(std::vector<std::string> arguments);
int follow_source(std::vector<std::string> arguments);
int cleanup(std::vector<std::string> arguments);
int leave(std::vector<std::string> arguments);
int stop_pods(std::vector<std::string> arguments);
int support_bundle(std::vector<std::string> arguments);
int completion(std::vector<std::string> arguments);
int crictl(std::vector<std::string> arguments);
int migrate(std::vector<std::string> arguments);
int version(std::vector<std::string> arguments);

}  // namespace mk::cmd
