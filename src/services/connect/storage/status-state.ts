/** The states of connectors and tasks and the topics they use, in the records of Kafka Connect's status topic. */
import type { StateRecord } from '../../common/fenced-writer.ts'
import { taskKey } from './config-state.ts'

export type State = 'UNASSIGNED' | 'RUNNING' | 'PAUSED' | 'STOPPED' | 'FAILED' | 'RESTARTING'

export interface Status {
  readonly state: State
  readonly trace: string | null
  readonly worker_id: string
  readonly generation: number
  readonly version: string | null
}

export const statusKeys = {
  connector: (name: string): string => `status-connector-${name}`,
  task: (name: string, task: number): string => `status-task-${taskKey(name, task)}`,
  topic: (name: string, topic: string): string => `status-topic-${topic}:connector-${name}`,
}

const TOPIC_KEY = /^status-topic-([^:]*):connector-(.*)$/s

export class StatusState {
  readonly statuses = new Map<string, Status>()
  readonly #topics = new Map<string, Set<string>>()

  topicsOf(connector: string): ReadonlySet<string> {
    return this.#topics.get(connector) ?? new Set()
  }

  readonly apply = ({ key, value }: StateRecord): void => {
    const [, topic, connector] = TOPIC_KEY.exec(key) ?? []
    if (topic !== undefined && connector !== undefined) {
      const topics = this.#topics.get(connector) ?? new Set()
      if (value === null) topics.delete(topic)
      else topics.add(topic)
      if (topics.size === 0) this.#topics.delete(connector)
      else this.#topics.set(connector, topics)
    } else if (value === null) this.statuses.delete(key)
    else this.statuses.set(key, JSON.parse(value))
  }
}
