/**
 * Derives a stage's watermark from what the tasks upstream have committed, in this application or in another. No record carries it, so it
 * needs nothing of those tasks but their usual commits, and an idle one need not even run.
 *
 * 1. A probe notes the latest event time, and a round later the end of every input. Whatever is appended after that is newer.
 * 2. A task that has committed those ends, and the results that were due by then, holds nothing back. Any other holds the watermark at the
 *    time that it has committed.
 * 3. Each round fetches the commits first, and the ends after them. So what those commits wrote to a topic is below that round's end, and
 *    the watermark applies to a task that has read up to there.
 */
import type { TopicPartition } from '../../client/index.ts'
import { partitionName } from '../../client/internal.ts'
import type { Watermarks } from '../tasks/task-processor.ts'
import { type Ends, NO_TIME, type Round, type StageTime } from './round.ts'
import { type Stage, type StageInput, stagesBehind, timeSourcesOf } from './stages.ts'

/** It applies to a task once that has read the topics with writers up to `ends`. */
export interface Progress extends Omit<StageTime, 'timeMs'> {
  readonly ends: Ends
  readonly watermarks: Watermarks
  /** The tables had no unread input that is older than the streams' records below these offsets. */
  readonly joinable: Ends | null
  /** The time that reaches the task, if its stage shares time. */
  readonly shared: StageTime
}

interface UpstreamTask {
  readonly stage: Stage
  readonly inputs: readonly { readonly input: StageInput; readonly partition: TopicPartition }[]
}

/** An input with writers. */
interface Link {
  readonly tasks: readonly UpstreamTask[]
  /** The links behind it that it does not feed in turn. */
  readonly earlier: readonly StageInput[]
  /** It and the other links of its cycle. A record may pass all of them, so their ends are taken together, once for each. */
  readonly together: readonly StageInput[]
}

interface Noted {
  readonly round: Round
  readonly historyMs: number
}

interface Probe {
  /** The round before its own, whose times it has noted. Null for the first, and if a record of the present has taken them back. */
  noted: Noted | null
  readonly ends: Ends
  /** For each link, the ends after its writers had caught up with the probe. They are final after the last pass. */
  readonly links: Map<StageInput, { readonly ends: Ends; readonly passesLeft: number }>
  /** For each task that has caught up, the watermark that it was to reach then. */
  readonly dueMs: Map<UpstreamTask, number>
}

/** Tasks commit at different moments, so a round rarely finds that all have caught up with the last probe. */
const PROBES_MAX = 16

function tasksOf(stage: Stage): UpstreamTask[] {
  const inputs = stage.inputs.flatMap((input) => input.partitions.map((partition) => ({ input, partition })))
  const byTask = Map.groupBy(inputs, ({ partition }) => partition.partition)
  return [...byTask.values()].map((ofTask) => ({ stage, inputs: ofTask }))
}

const linksOf = (stages: readonly Stage[]): StageInput[] =>
  stages.flatMap(({ inputs }) => inputs).filter(({ writers }) => writers !== null)

export class UpstreamProgress {
  readonly #own: Stage
  readonly #links = new Map<StageInput, Link>()
  readonly #streamTasks: readonly UpstreamTask[]
  readonly #tableTasks: readonly UpstreamTask[]
  /** Those that it also feeds. Their watermarks wait for its own. */
  readonly #cycle: readonly Stage[]
  /** The stages whose watermark bounds the records still to come, and how far those may be behind it. */
  readonly #delaysMs = new Map<Stage, number>()
  #probes: Probe[] = []
  #noted: Noted | null = null

  constructor(own: Stage) {
    const upstream = stagesBehind(own.inputs)
    const tasks = upstream.flatMap(tasksOf)
    const tasksIn = (stages: readonly Stage[]): UpstreamTask[] =>
      tasks.filter(({ stage }) => stages.includes(stage))
    this.#own = own
    this.#cycle = upstream.filter((other) => stagesBehind(other.inputs).includes(own))

    // A join in the cycle may wait for this one, which therefore must not wait for it.
    const mayWait = (stage: Stage): boolean =>
      this.#cycle.includes(stage) && stage.inputs.some(({ isLookup }) => isLookup)
    const { true: tables = [], false: streams = [] } = Object.groupBy(
      own.inputs,
      ({ isLookup }) => `${isLookup}`,
    )
    this.#streamTasks = tasksIn(stagesBehind(streams))
    this.#tableTasks = tasksIn(stagesBehind(tables, mayWait))

    for (const input of linksOf(upstream).reverse()) {
      const behind = stagesBehind([input], mayWait)
      const links = linksOf(behind)
      const earlier = links.filter((other) => !linksOf(stagesBehind([other])).includes(input))
      const together = [...new Set([input, ...links.filter((other) => !earlier.includes(other))])]
      this.#links.set(input, { tasks: tasksIn(behind), earlier, together })
    }

    const sources = timeSourcesOf(own)
    for (const stage of upstream) {
      const inputs = stage.inputs.filter(({ isLookup }) => !isLookup)
      // The stream time of a task that reads the output of several is ahead of its unread records.
      const isOrdered = stage.hasWatermark || inputs.every(({ writers }) => writers === null)
      const isLocal = stage.application.applicationId === own.application.applicationId
      if (isLocal || (isOrdered && inputs.every((input) => sources.has(input))))
        this.#delaysMs.set(stage, Math.max(0, ...inputs.map((input) => sources.get(input)?.delayMs ?? 0)))
    }
  }

  /** `lookupMs` is the latest event time in the tables of this instance's tasks. Returns the progress for each task, by its partition. */
  onRound(round: Round, lookupMs: number): (task: number) => Progress {
    const { ends } = round
    const own = this.#own
    const links = new Map(
      [...this.#links].map(([input, { together }]) => [input, { ends, passesLeft: together.length }]),
    )
    this.#probes.push({ noted: this.#noted, ends, links, dueMs: new Map() })

    const { timeMs, isAhead } = round.timeOf(own)
    const steps: { readonly round: Round; readonly heldMs: number }[] = []
    let history = -1
    let joinable: Ends | null = null
    const open: Probe[] = []
    for (const probe of this.#probes) {
      this.#settleLinks(probe, round)
      const isBehind = (task: UpstreamTask): boolean => !this.#isDone(task, probe, round)
      const heldMs = Math.min(...this.#streamTasks.filter(isBehind).map((task) => this.#holdOf(task, round)))
      if (probe.noted?.round.timeOf(own).isAhead && !isAhead) probe.noted = null
      const { noted } = probe
      if (noted !== null) {
        steps.push({ round: noted.round, heldMs })
        history = Math.max(history, Math.min(heldMs, noted.historyMs))
      }
      if (!this.#tableTasks.some(isBehind)) joinable = probe.ends
      const isHeld = noted !== null && heldMs < Math.max(noted.round.timeOf(own).timeMs, noted.historyMs)
      if (joinable !== probe.ends || isHeld) open.push(probe)
    }
    // The oldest stays, so that a stream advances beside a table that never catches up with a recent probe.
    if (open.length > PROBES_MAX) open.splice(1, 1)
    this.#probes = open

    // A table is read before its stream, so history that it has dropped would be lost before time is taken back.
    this.#noted = { round, historyMs: Math.max(isAhead ? -1 : timeMs, lookupMs) }

    return (task) => {
      // A task that shares no time stops at its stream time.
      const timeIn = (one: Round): StageTime => one.timeOf(own, own.sharesTime ? task : undefined)
      const time = timeIn(round)
      let windows = -1
      let cause = time.cause
      for (const step of steps) {
        const noted = timeIn(step.round)
        if (Math.min(step.heldMs, noted.timeMs) <= windows) continue
        windows = Math.min(step.heldMs, noted.timeMs)
        cause = noted.cause
      }
      const shared = own.sharesTime ? time : NO_TIME
      return { ends, watermarks: { windows, history }, joinable, shared, cause, isAhead }
    }
  }

  #settleLinks(probe: Probe, round: Round): void {
    const passesOf = (input: StageInput): number => probe.links.get(input)?.passesLeft ?? 0
    const hasPassed = (task: UpstreamTask): boolean =>
      hasRead(task, round, (input) => probe.links.get(input)?.ends ?? probe.ends) &&
      this.#hasReleased(task, probe, round)
    for (const [input, { tasks, earlier, together }] of this.#links) {
      const passesLeft = passesOf(input) - 1
      if (passesLeft < 0 || earlier.some((other) => passesOf(other) > 0) || !tasks.every(hasPassed)) continue
      for (const link of together) probe.links.set(link, { ends: round.ends, passesLeft })
    }
  }

  #isDone(task: UpstreamTask, probe: Probe, round: Round): boolean {
    const endsOf = (input: StageInput): Ends => {
      const link = probe.links.get(input)
      return link === undefined ? probe.ends : link.passesLeft > 0 ? round.ends : link.ends
    }
    // Until its writers have caught up, it has not seen all the records whose results the probe waits for.
    const hasInput = task.inputs.every(({ input }) => !probe.links.get(input)?.passesLeft)
    return hasRead(task, round, endsOf) && this.#hasReleased(task, probe, round, hasInput)
  }

  /** A task that has read its input may still emit results, when its own watermark rises. */
  #hasReleased(task: UpstreamTask, probe: Probe, round: Round, hasInput = true): boolean {
    const { stage, inputs } = task
    if (!stage.holdsResults || this.#cycle.includes(stage)) return true
    const nowDueMs = Math.max(...inputs.map(({ partition }) => round.dueMsOf(stage, partition)))
    // Under a steady load, 10:00:01 is due by the time the task has committed 10:00:00. So the probe keeps the first time that was due.
    const dueMs = Math.min(nowDueMs, probe.dueMs.get(task) ?? nowDueMs)
    if (hasInput) probe.dueMs.set(task, dueMs)
    return inputs.some(({ partition }) => round.commitOf(stage, partition).watermarkMs >= dueMs)
  }

  #holdOf({ stage, inputs }: UpstreamTask, round: Round): number {
    const delayMs = this.#delaysMs.get(stage)
    const kind = this.#cycle.includes(stage) ? 'streamTimeMs' : 'watermarkMs'
    const timeMs = Math.max(...inputs.map(({ partition }) => round.commitOf(stage, partition)[kind]))
    // Records of the present may follow those that are ahead of the clock.
    return delayMs === undefined || timeMs > round.wallMs ? -1 : timeMs - delayMs
  }
}

function hasRead(
  { stage, inputs }: UpstreamTask,
  round: Round,
  endsOf: (input: StageInput) => Ends,
): boolean {
  return inputs.every(({ input, partition }) => {
    const name = partitionName(partition)
    // An end that was unknown is at most the present one.
    const end = endsOf(input).get(name) ?? round.ends.get(name) ?? Number.POSITIVE_INFINITY
    return round.commitOf(stage, partition).offset >= end
  })
}
