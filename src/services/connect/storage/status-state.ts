/** The states of connectors and tasks and the topics they use, in the records of Kafka Connect's status topic. */
import type { VerificationReport } from '../../../admin-tools/connector-verification.ts'
import type { StateRecord } from '../../common/fenced-writer.ts'
import { type HaltedRecord, taskKey } from './config-state.ts'

export type State = 'UNASSIGNED' | 'RUNNING' | 'PAUSED' | 'STOPPED' | 'FAILED' | 'RESTARTING'

/** The worst first. */
export const PROBLEM_KINDS = ['halted', 'retrying', 'stalled', 'warning'] as const
export type ProblemKind = (typeof PROBLEM_KINDS)[number]

export interface Problem {
  readonly kind: ProblemKind
  /** A partition, a table, or what the task is waiting for. */
  readonly subject: string
  readonly message: string
  /** Only if a sink has halted by a record's own fault. That record can be skipped. */
  readonly record?: HaltedRecord
}

/** What a task has done since it started. */
export interface Figures {
  /** Between the commit of a capture's last change and its reading. */
  delay_ms?: number
  /** When that change was read. */
  last_change_ms?: number
  retained_wal_bytes?: number
  /** `tables` includes the one that is being read, whose topic is `topic`. */
  snapshot?: { rows: number; tables: number; topic: string; complete: boolean }
}

export interface SkipCount {
  readonly count: number
  readonly last_ms: number
  /** Which record was the last, and why it was skipped. */
  readonly last: string
}

/** What a task has skipped since its connector was created. */
export interface Skips extends SkipCount {
  /** Those without a dead letter. */
  readonly lost?: SkipCount | undefined
}

/** The `figures` of the REST API. */
export interface ReportedFigures extends Figures {
  readonly skipped_records?: number
  readonly last_skipped_ms?: number
  readonly last_skipped?: string
}

export interface Status {
  readonly state: State
  readonly trace: string | null
  /** Only if there are any. Kafka's workers ignore it. */
  readonly problems?: readonly Problem[] | undefined
  /** Only for a sink that reports its commits. */
  readonly last_commit_ms?: number
  /** Only if there are any. They are up to ten seconds old. */
  readonly figures?: Figures | undefined
  readonly worker_id: string
  readonly generation: number
  readonly version: string | null
}

/** Never negative, although another worker's clock may have dated the commit. */
export function commitAgeMs(status: Status | null | undefined, nowMs: number): number | null {
  return status?.last_commit_ms === undefined ? null : Math.max(0, nowMs - status.last_commit_ms)
}

const VERIFICATION_PREFIX = 'status-verification-'

export const statusKeys = {
  verification: (name: string): string => VERIFICATION_PREFIX + name,
  connector: (name: string): string => `status-connector-${name}`,
  task: (name: string, task: number): string => `status-task-${taskKey(name, task)}`,
  skips: (name: string, task: number): string => `status-skips-${task}:connector-${name}`,
  topic: (name: string, topic: string): string => `status-topic-${topic}:connector-${name}`,
}

const TOPIC_KEY = /^status-topic-([^:]*):connector-(.*)$/s
const SKIPS_KEY = /^status-skips-(\d+):connector-(.*)$/s

export class StatusState {
  readonly statuses = new Map<string, Status>()
  /** The statuses of what this worker runs. They are true even while the status topic cannot be written. */
  readonly own = new Map<string, Status>()
  readonly #verifications = new Map<string, VerificationReport>()
  readonly #topics = new Map<string, Set<string>>()
  readonly #skips = new Map<string, Map<number, Skips>>()

  get(key: string): Status | undefined {
    return this.own.get(key) ?? this.statuses.get(key)
  }

  verificationOf(connector: string): VerificationReport | undefined {
    return this.#verifications.get(statusKeys.verification(connector))
  }

  topicsOf(connector: string): ReadonlySet<string> {
    return this.#topics.get(connector) ?? new Set()
  }

  /** By task, also of the tasks that it no longer has. */
  skipsOf(connector: string): ReadonlyMap<number, Skips> {
    return this.#skips.get(connector) ?? new Map()
  }

  readonly apply = ({ key, value }: StateRecord): void => {
    const [, task, skipper] = SKIPS_KEY.exec(key) ?? []
    if (skipper !== undefined) {
      const skips = new Map(this.#skips.get(skipper))
      if (value === null) skips.delete(Number(task))
      else skips.set(Number(task), JSON.parse(value))
      if (skips.size === 0) this.#skips.delete(skipper)
      else this.#skips.set(skipper, skips)
      return
    }

    const [, topic, connector] = TOPIC_KEY.exec(key) ?? []
    if (topic !== undefined && connector !== undefined) {
      const topics = this.#topics.get(connector) ?? new Set()
      if (value === null) topics.delete(topic)
      else topics.add(topic)
      if (topics.size === 0) this.#topics.delete(connector)
      else this.#topics.set(connector, topics)
      return
    }
    const entries = key.startsWith(VERIFICATION_PREFIX) ? this.#verifications : this.statuses
    if (value === null) entries.delete(key)
    else entries.set(key, JSON.parse(value))
  }
}
