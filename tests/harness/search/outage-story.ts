/** A seeded story of outages, in which a user follows the advice of `recover` while more goes wrong. */
import fc from "fast-check";
import { surveyPage } from "../../../commands/recover/survey-page.ts";
import { recoveryChoices, type RecoveryChoice } from "../../../providers/actions/recovery/choices.ts";
import { describeSource } from "../../../providers/actions/recovery/copies.ts";
import { rankSources } from "../../../providers/actions/recovery/ranking.ts";
import { quorumStatus } from "../../../providers/actions/recovery/survey.ts";
import { refuseRevivedHosts } from "../../../providers/checks/recovery/later-runs.ts";
import { contestedHosts, unfinishedRecovery } from "../../../providers/engine/model/recovered-cluster.ts";
import { recoverCommandLine } from "../../../providers/formats/recovery-record.ts";
import { newMachineRisk, smallClusterRisks } from "../../../simulator/config.ts";
import { describeStep } from "../describe.ts";
import { WriteAuditor } from "../invariants/sources.ts";
import { type Violation, describeViolation } from "../invariants/violation.ts";
import { reinstall, restoreByHand, setPower, site } from "../../../simulator/model/install.ts";
import type { Machine } from "../../../simulator/model/machine.ts";
import { restoreApart, setPeerUrls, wrongPeerUrls } from "../../../simulator/model/restored-apart.ts";
import { makeSick } from "../../../simulator/model/sickness.ts";
import { shortName } from "../../../simulator/model/texts.ts";
import { adoptedStack } from "../prepared-stacks.ts";
import { type RecoveryOptions, RecoveryViolation } from "../recovery.ts";
import type { Stack } from "../stack.ts";
import type { StoryResult } from "./story.ts";

const shapes = [{ masters: 3 }, { masters: 3 }, { masters: 5 }, { masters: 3, members: [0, 1, 2].map(site.etcd) }];
const oneLine = (text: string): string => text.replace(/\s+/g, " ");

class OutageRunner {
  readonly lines: string[] = [];
  readonly violations: Violation[] = [];
  runs = 0;
  readonly #stack: Stack;
  readonly #numbers: number[];
  readonly #auditor: WriteAuditor;
  /** Nothing shows which data was discarded after a manual restore, or once two recoveries have each been continued. */
  #isHistoryUnknown = false;
  #lastStarted = "";
  #lastFinished = "";
  #lastSource = "";
  /** Whether the user has started every machine, because nothing else was offered. */
  #hasTriedAll = false;

  constructor(stack: Stack, numbers: number[]) {
    [this.#stack, this.#numbers, this.#auditor] = [stack, numbers, new WriteAuditor(stack.cluster)];
  }

  #below(limit: number): number {
    return (this.#numbers.pop() ?? 0) % limit;
  }

  #pick<T>(items: readonly T[]): T | undefined {
    return items[this.#below(Math.max(1, items.length))];
  }

  #log(text: string): void {
    this.lines.push(shortName(oneLine(text)).slice(0, 400));
  }

  get #hosts(): Machine[] {
    const { cluster, config } = this.#stack;
    return cluster.machines.filter(({ name }) => name in config.masters || name.startsWith("etcd-"));
  }

  #switch(machine: Machine | undefined, isOn: boolean): void {
    if (machine === undefined) return;
    this.#log(`${machine.name} ${isOn ? "starts again" : "loses power"}`);
    setPower(this.#stack.cluster, machine, isOn);
  }

  #switchAny(isOn: boolean): void {
    this.#switch(this.#pick(this.#hosts.filter(({ powered }) => powered !== isOn)), isOn);
  }

  #startMachines(isAll: boolean): void {
    for (let count = isAll ? this.#hosts.length : 1; count > 0; count -= 1) this.#switchAny(true);
  }

  #write(): void {
    this.#log("clients write");
    this.#stack.waitDays(0.3).cluster.acceptWrites();
  }

  #backUp(): void {
    const days = this.#pick([0, 0, 0, -400, 400]) ?? 0;
    this.#log(`a nightly backup${days === 0 ? "" : `, with a clock that is ${days} days off`}`);
    this.#stack.waitDays(days).nightlyBackup().waitDays(-days);
  }

  #liveCalmly(): void {
    const { cluster } = this.#stack;
    for (let left = 2 + this.#below(6); left > 0; left -= 1) {
      const [event, member] = [this.#below(22), this.#pick(cluster.voters)];
      const set = this.#pick(cluster.archives.filter(({ etcd }) => etcd))?.set;
      if (event < 8) this.#write();
      else if (event < 13) this.#backUp();
      else if (event < 17 && member && cluster.voters.length - 1 > cluster.members.length / 2) {
        this.#log(`${member.name} falls behind`);
        member.etcdFault = "unhealthy";
        cluster.settle();
      } else if (event < 19 && member) member.clockOffset = (this.#below(61) - 30) * 86_400;
      else if (event > 19 && member) {
        const url = (this.#pick(Object.values(wrongPeerUrls)) ?? wrongPeerUrls.localhost)(member);
        this.#log(`${member.name} gets the peer URL ${url}`);
        setPeerUrls(cluster, member.etcdData?.member, [url]);
      } else if (set && cluster.voters.length === cluster.members.length) {
        this.#log(`an administrator restores ${set} manually`);
        restoreByHand(cluster, set);
        this.#auditor.finish();
        this.#isHistoryUnknown = true;
      }
    }
  }

  #loseQuorum(): void {
    const { cluster } = this.#stack;
    const lagging = this.#hosts.filter(({ etcdFault }) => etcdFault === "unhealthy");
    while (cluster.voters.length + lagging.length > cluster.members.length / 2 || this.#below(4) === 0) {
      const victim = this.#pick(cluster.voters);
      if (victim === undefined) break;
      if (this.#below(3) > 0) this.#switch(victim, false);
      else {
        this.#log(`the data of ${victim.name} is damaged`);
        makeSick(cluster, victim, "etcd-damaged");
      }
    }
    for (const machine of lagging) machine.etcdFault = undefined;
    cluster.settle();
  }

  #split(): void {
    const { cluster } = this.#stack;
    for (const machine of this.#hosts) if (machine.etcdFault === "unhealthy") machine.etcdFault = undefined;
    const from = this.#pick(["snapshot", "force"] as const) ?? "force";
    for (const machine of cluster.voters.slice(1 + this.#below(2))) {
      this.#log(`${machine.name} is restored as a cluster of its own (${from})`);
      restoreApart(cluster, machine, from);
    }
    this.#isHistoryUnknown = true;
  }

  #troubleDuringRun(): RecoveryOptions {
    const [at, kind] = [this.#below(26), this.#below(8)];
    const phase = this.#pick(["before", "within", "after"] as const) ?? "before";
    if (kind < 3) return { stop: { how: kind === 0 ? "fail" : "kill", at, phase } };
    const happen = (): void => {
      this.#switchAny(kind > 3);
      if (kind === 5) this.#switchAny(true);
      this.#write();
    };
    return kind < 6 ? { incident: { at, happen } } : {};
  }

  /** @returns whether the recovery has finished */
  async #run(
    { purpose, request }: Omit<RecoveryChoice, "copy">,
    isNewPlan: boolean,
    isCalm: boolean,
  ): Promise<boolean> {
    const isOtherRecovery = JSON.stringify(request.source) !== this.#lastSource;
    this.#lastSource = JSON.stringify(request.source);
    const confirmed = this.#auditor.confirm(
      isNewPlan || isOtherRecovery,
      request.rollBack || purpose.startsWith("keep"),
    );
    if (request.rollBack) this.#auditor.choose(describeSource(request.source));
    const options = isCalm ? {} : this.#troubleDuringRun();
    this.#log(`${purpose}: ${recoverCommandLine(request).replace(/.* -- /, "")}`);
    const { refusals, plan, summary, error, steps } = await this.#stack.recover(request, options);
    this.runs += 1;
    const [id = this.#lastStarted] = steps.flatMap((step) => (step.do === "record-recovery" ? step.record.id : []));
    this.#isHistoryUnknown ||= plan.startsWith("Continue") && id !== this.#lastStarted;
    this.#lastStarted = id;
    const [refusal, last] = [refusals[0], steps.at(-1)];
    this.#log(`  ${refusal?.message ?? (summary ? "finished" : `${last ? describeStep(last) : ""}: ${error}`)}`);
    if (refusal && refusal.code !== "recovery-no-host")
      this.violations.push({
        invariant: 6,
        kind: `the offered command is refused with ${refusal.code}`,
        detail: purpose,
      });
    if (plan !== "") confirmed(oneLine(plan.split("what is lost")[1] ?? ""));
    if (isCalm && !refusal && !summary)
      this.violations.push({ invariant: 6, kind: "the offered command fails", detail: error });
    const finished = this.#hosts.find(({ recovery }) =>
      steps.some(
        (step) =>
          "record" in step &&
          step.record.phase === "finished" &&
          step.record.id === recovery?.id &&
          step.record.sequence === recovery.sequence,
      ),
    );
    if (finished) this.violations.push(...this.#auditor.finish());
    this.#lastFinished = finished?.recovery?.id ?? this.#lastFinished;
    if (refusal) this.#startMachines(isCalm);
    return finished !== undefined;
  }

  /** Reads the page, and does what it says. @returns false if there is nothing left to do */
  async #followAdvice(isCalm: boolean): Promise<boolean> {
    const { cluster } = this.#stack;
    const survey = await this.#stack.survey();
    const revived = refuseRevivedHosts(survey.world).filter(
      ({ about }) => !contestedHosts(survey.world).includes(about),
    );
    const wiped = revived.filter(({ remedies }) => remedies[0]?.do === "power-off");
    this.violations.push(...this.#auditor.checkWiping(wiped.map(({ about }) => about)));
    for (const { about } of revived) this.#switch(cluster.machine(about), false);
    if (revived.length > 0) return true;
    const [ranking, record] = [rankSources(survey), unfinishedRecovery(survey.world)];
    const choices = recoveryChoices(survey, ranking);
    const [first] = choices;
    if (first === undefined) {
      if (record === undefined && cluster.servingMasters.length > 0) return false;
      if (isCalm && this.#hasTriedAll) return false;
      this.#hasTriedAll ||= isCalm;
      this.#startMachines(isCalm);
      return true;
    }
    const isWarned = ranking.later.some(({ position }) => position?.recovery === this.#lastFinished);
    if (first.copy && !first.request.rollBack && !first.purpose.startsWith("keep")) {
      const paragraphs = surveyPage(survey, 0).split("\n\n");
      const advice = oneLine(paragraphs.filter((text) => !/^.*:\n {2}- /.test(text)).join(" "));
      // Beside a quorum, a set needs --roll-back, which is never offered.
      const ahead = ranking
        .gapsOf(first.copy)
        .ahead.filter(({ kind }) => kind !== "set" || quorumStatus(survey) === "lost");
      this.violations.push(...this.#auditor.checkRecommendation(first.copy, advice, ahead));
      // If a recovery's last backup has failed, only its hosts know of it.
      const isKnown = ranking.recoveries.some(({ id, state }) => id === this.#lastFinished && state === "finished");
      const hasSet = survey.sets.some(({ recovery }) => recovery === this.#lastFinished);
      // Beside a quorum, the page can only warn of such a set.
      const isExcused = first.copy.isCurrent === true && isWarned;
      if (!this.#isHistoryUnknown && first.purpose !== "continue" && (isKnown || hasSet) && !isExcused)
        this.violations.push(...this.#auditor.checkNotDiscarded(first.copy));
    }
    if (this.violations.length > 0) this.lines.push(surveyPage(survey, cluster.now * 1000));
    if (this.violations.length > 0) return false;
    const choice = (this.#below(3) === 0 && choices[1]) || first;
    if (isWarned || choice.purpose === "alternative" || choice.purpose === "keep old")
      this.#auditor.choose(describeSource(choice.request.source));
    if (choice.purpose === "keep recovered")
      for (const name of contestedHosts(survey.world)) this.#switch(cluster.machine(name), false);
    await this.#run(choice, choice.copy !== undefined, isCalm);
    return true;
  }

  async #recover(): Promise<void> {
    for (let attempt = 0; this.violations.length === 0; attempt += 1) {
      const isCalm = attempt > 4;
      const event = isCalm ? -1 : this.#below(8);
      if (event >= 0 && event < 3) for (let count = event; count >= 0; count -= 1) this.#switchAny(true);
      if (event === 3) this.#switchAny(false);
      if (!isCalm && this.#below(2) === 0) this.#write();
      if (!(await this.#followAdvice(isCalm))) return;
      if (attempt > 20) this.violations.push({ invariant: 6, kind: "the advice never ends the outage", detail: "" });
    }
  }

  /** Retires the masters that are off, and replaces them. @returns whether that worked */
  async #replaceLostMasters(): Promise<boolean> {
    const stack = this.#stack;
    const lost = this.#hosts.filter(({ powered }) => !powered);
    if (lost.some(({ name }) => name.startsWith("etcd-"))) return true;
    for (const { name } of lost) stack.deleteLine(name);
    const up = async (...risks: string[]): Promise<boolean> => {
      const run = await stack.acknowledge(...smallClusterRisks, ...risks).up({ skipPreview: true });
      this.runs += 1;
      this.#log(`up: ${run.refusal || run.error || "done"}`);
      return run.succeeded;
    };
    if (!(await up(...lost.map(({ name }) => `host-gone:${name}`)))) return false;
    for (const old of lost) {
      const machine = reinstall(stack.cluster, old);
      stack.putLine(old.name);
      if (!(await up(newMachineRisk(machine), "second-member"))) return false;
    }
    return true;
  }

  async play(): Promise<void> {
    const { cluster } = this.#stack;
    for (let outage = 0; outage < 3 && this.violations.length === 0; outage += 1) {
      this.#liveCalmly();
      const set = this.#pick(cluster.archives.filter(({ etcd }) => etcd))?.set ?? "";
      const gone = this.#hosts.flatMap(({ name, powered }) => (powered ? [] : name)).sort();
      const kind = this.#below(6);
      if (kind > 1) this.#loseQuorum();
      else if (kind === 1) this.#split();
      else {
        for (const machine of this.#hosts) if (machine.etcdFault === "unhealthy") machine.etcdFault = undefined;
        await this.#run(
          { purpose: "recover", request: { source: { set }, gone, leaveOut: [], rollBack: true } },
          true,
          false,
        );
      }
      await this.#recover();
      if (cluster.servingMasters.length === 0) return;
      if (this.#below(3) === 0 && !(await this.#replaceLostMasters())) return;
    }
  }
}

export async function playOutages(seed: number): Promise<StoryResult> {
  const [numbers = []] = fc.sample(fc.array(fc.nat(5039), { minLength: 600, maxLength: 600 }), {
    seed,
    numRuns: 1,
    unbiased: true,
  });
  const shape = shapes[seed % shapes.length];
  const runner = new OutageRunner(await adoptedStack({ ...shape, flannel: seed % 3 === 0 }), numbers);
  await runner.play().catch((error: unknown) => {
    if (!(error instanceof RecoveryViolation)) throw error;
    const kind = error.message.replace(/^.*: | on \S+/g, "");
    runner.violations.push({ invariant: 12, kind, detail: error.message });
  });
  const { lines, violations, runs } = runner;
  const verdicts = violations.slice(0, 4).map((violation) => `=> ${describeViolation(violation)}`);
  return { lines: [...lines, ...verdicts], violation: violations[0], runs, unfollowed: [], rounds: 0 };
}
