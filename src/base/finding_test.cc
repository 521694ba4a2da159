#include "mk/base/finding.h"

#include <catch2/catch.hpp>
#include <random>
#include <set>

#include "mk/base/finding_reasons.h"
#include "mk/base/strings.h"

using namespace mk;
using Catch::Contains;

TEST_CASE("Each reason has one row", "[finding]") {
  std::set<std::string_view> names;
  for (const FindingReasonRow& each : kFindingReasons) CHECK(names.insert(each.name).second);
  CHECK(Finding("cluster", "QuorumLost", "").severity == Severity::kCritical);
  const Finding later = finding_with_reported_reason("", "OfALaterRelease", "OtherProblem", "");
  CHECK(later.reason == "OtherProblem");
  CHECK(later.shown_reason() == "OfALaterRelease");
}

TEST_CASE("A finding knows the namespace of its subject", "[finding]") {
  const auto of = [](const char* subject) { return std::string(Finding(subject, "Affected", "").ns()); };
  CHECK(of("volume claim shop/data") == "shop");
  CHECK(of("namespace shop") == "shop");
  CHECK(of("node van").empty());
  CHECK(of("").empty());
}

TEST_CASE("Advice fits the way in which mk was started", "[finding]") {
  using enum StartMethod;
  const auto rendered = [](const char* line, StartMethod method) {
    return render(parse_advice(line), {.start_method = *parse_start_method(to_string(method))}).line();
  };
  const char* rejoin = "systemctl stop mk && mk leave && systemctl start mk    # with a token";
  CHECK(rendered(rejoin, kSystemd) == rejoin);
  CHECK(rendered(rejoin, kOpenRc) ==
        "rc-service mk stop && mk leave && rc-service mk start    # with a token");
  CHECK(rendered(rejoin, kTerminal) == "mk leave    # stop mk first, and start it afterwards, with a token");
  CHECK_THAT(rendered(rejoin, kContainer), Catch::StartsWith("mk leave    # stop the container first"));
  CHECK(rendered("systemctl restart mk", kContainer) == "docker restart CONTAINER");
  CHECK(rendered("journalctl -u mk -n 50", kUserSystemd) == "journalctl --user -u mk-rootless -n 50");
  CHECK(rendered("systemctl start mk    # on van", kTerminal) == "# on van, start mk with its usual command");
}

TEST_CASE("Each command that calls the API from the reader's machine names the cluster", "[finding]") {
  const AdviceReader reader{"/my site.yaml", "shop", "till"};
  const std::string flags = " --kubeconfig '/my site.yaml' --context shop";
  // @ marks the places of the flags.
  for (const char* line :
       {"mk members remove 7@    # then rejoin it",
        R"(mk kubectl patch a -p 'b'\'' && mk members    # on c'@ && mk kubectl delete d@)",
        "mk snapshot save    # on that machine", "mk snapshot save@    # on till",
        "systemctl stop mk && mk leave", "# stop mk with Ctrl-C", ""})
    CHECK(render(parse_advice(replace_all(line, "@", "")), reader).line() == replace_all(line, "@", flags));
  CHECK(render_commands_in("run `mk members` or `mk leave`", reader) ==
        "run `mk members" + flags + "` or `mk leave`");
}

TEST_CASE("A value that cannot be quoted makes a repair a decision", "[finding]") {
  for (const char* value : {"--all", "a\nb", "\x1b[2J", "\xc2\x9b"}) {
    const Advice advice = Advice::repair({AdviceStep::on_machine("touch {}", {value})}, "");
    CHECK(advice.kind == Advice::Kind::kDecision);
    CHECK(render(advice, {}).command == "touch NAME");
  }
}

TEST_CASE("No foreign text adds a step, a comment, a line or a command in a sentence", "[finding]") {
  const std::vector<std::string> parts{"'", "\"", "\\",         " && ", "    # ", "#",
                                       "`", "\n", "mk members", "{}",   "x",      "\x9b"};
  std::mt19937 random(92);
  for (int round = 0; round < 2000; ++round) {
    std::string text;
    for (auto count = random() % 8; count > 0; --count) text += parts[random() % parts.size()];
    const Advice advice =
        Advice::next_step(AdviceStep::on_cluster("mk kubectl get {} {}", {text, "end"}), "why");
    const RenderedFinding shown =
        render(Finding("", "Affected", quoted_text(text), advice), {"/config"}, ContainerOutput::kShown);
    CAPTURE(text);
    REQUIRE(shown.advice.line().find(RenderedAdvice::kCommentMark) == shown.advice.command.size());
    const Advice parsed = parse_advice(render(advice, {}).line());
    REQUIRE(parsed.steps.size() == 1);
    REQUIRE(parsed.steps[0].command == advice.steps[0].command);
    REQUIRE(shown.what.find_first_of("\"`\n", 1) == shown.what.size() - 1);
  }
}

TEST_CASE("What a container has printed can be left out", "[finding]") {
  Finding finding("pod a/b", "CrashLoopBackOff", "it crashes");
  finding.output = "its log says " + quoted_text("hunter2");
  CHECK(render(finding, {}, ContainerOutput::kShown).what == "it crashes; its log says \"hunter2\"");
  CHECK_THAT(render(finding, {}, ContainerOutput::kOmitted).what, !Contains("hunter2"));
}
