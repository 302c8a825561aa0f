/** The bodies of Kafka Connect's REST API. The readers of requests refuse with Kafka's messages. */

import type { Properties } from '../../../common/config/keys.ts'
import * as s from '../../common/http/api/schema.ts'
import { HttpError } from '../../common/http/errors.ts'
import type { SourceOffset } from '../api/records.ts'
import { isStruct } from '../api/schema.ts'
import { SKIPS_KEPT, type TargetState } from '../storage/config-state.ts'
import type { OffsetEntry } from '../storage/offset-state.ts'
import { PROBLEM_KINDS } from '../storage/status-state.ts'

const KEYS_MAX = 1_000
const INITIAL_STATES = new Map<string, TargetState>([
  ['RUNNING', 'STARTED'],
  ['PAUSED', 'PAUSED'],
  ['STOPPED', 'STOPPED'],
])

function withReader<Value>({ json }: s.Schema, read: (value: unknown) => Value): s.Schema<Value> {
  return { json, read }
}

/** Numbers and booleans become text, as in Kafka. */
function readChanges(body: unknown): Record<string, string | null> {
  if (!isStruct(body)) throw new HttpError(400, 'A connector config must be a JSON object.')
  const entries = Object.entries(body)
  for (const [name, value] of entries)
    if (Array.isArray(value) || isStruct(value))
      throw new HttpError(
        400,
        `The value of ${JSON.stringify(name)} must be a string. Separate the items of a list with commas.`,
      )
  return Object.fromEntries(entries.map(([name, value]) => [name, value === null ? null : String(value)]))
}

export function readProperties(body: unknown): Properties {
  const entries = Object.entries(readChanges(body)).filter(
    (entry): entry is [string, string] => entry[1] !== null,
  )
  if (entries.length > KEYS_MAX) throw new HttpError(400, `A connector config has at most ${KEYS_MAX} keys.`)
  return Object.fromEntries(entries)
}

export interface Creation {
  readonly name: string
  readonly properties: Properties
  readonly state: TargetState
}

/** The body of `POST /connectors`, which is also the format of a standalone worker's JSON files. */
export function readCreation(body: unknown): Creation {
  if (!isStruct(body)) throw new HttpError(400, 'Expected a JSON object with "name" and "config".')
  const state = INITIAL_STATES.get(String(body.initial_state ?? 'RUNNING').toUpperCase())
  if (state === undefined) throw new HttpError(400, 'initial_state must be RUNNING, PAUSED or STOPPED.')
  if (typeof body.name !== 'string') throw new HttpError(400, 'The connector needs a "name".')
  return { name: body.name.trim(), properties: readProperties(body.config), state }
}

function readOffsetEntries(body: unknown): OffsetEntry[] {
  const isFlat = (value: unknown): value is SourceOffset =>
    isStruct(value) && Object.values(value).every((field) => field === null || typeof field !== 'object')
  const entries = isStruct(body) ? body.offsets : undefined
  if (!Array.isArray(entries) || entries.length === 0)
    throw new HttpError(400, 'Partitions / offsets need to be provided for an alter offsets request')
  if (!entries.every((entry) => isFlat(entry?.partition) && (entry.offset == null || isFlat(entry.offset))))
    throw new HttpError(
      400,
      'Each entry needs a "partition" and an "offset", whose fields are strings, numbers or booleans.',
    )
  return entries.map(({ partition, offset = null }) => ({ partition, offset }))
}

const strings = s.array(s.string)
export const config = s.named('Config', s.record(s.string))
export const newConfig = withReader(s.record(s.scalar), readProperties)
export const configChanges = withReader(s.record(s.nullable(s.scalar)), readChanges)
export const creation = withReader(
  s.named(
    'NewConnector',
    s.object({
      name: s.string,
      config: newConfig,
      initial_state: s.optional(s.choice([...INITIAL_STATES.keys()])),
    }),
  ),
  readCreation,
)

const taskId = s.named('TaskId', s.object({ connector: s.string, task: s.natural }))
export const task = s.named('Task', s.object({ id: taskId, config }))
export const connector = s.named(
  'Connector',
  s.object({ name: s.string, config, tasks: s.array(taskId), type: s.string }),
)

const recordPosition = s.object({ topic: s.string, partition: s.natural, offset: s.natural })
export const skipRequest = s.object({ records: s.array(recordPosition, SKIPS_KEPT) })

const problem = s.named(
  'Problem',
  s.object({
    kind: s.choice(PROBLEM_KINDS),
    subject: s.string,
    message: s.string,
    record: s.optional(s.object({ ...recordPosition.fields, timestamp: s.integer })),
  }),
)
const figures = s.named(
  'TaskFigures',
  s.object({
    skipped_records: s.optional(s.natural),
    last_skipped_ms: s.optional(s.natural),
    last_skipped: s.optional(s.string),
    delay_ms: s.optional(s.natural),
    last_change_ms: s.optional(s.natural),
    retained_wal_bytes: s.optional(s.integer),
    snapshot: s.optional(
      s.object({ rows: s.natural, tables: s.natural, topic: s.string, complete: s.boolean }),
    ),
  }),
)
const state = {
  state: s.choice(['UNASSIGNED', 'RUNNING', 'PAUSED', 'STOPPED', 'FAILED', 'RESTARTING']),
  worker_id: s.string,
  trace: s.optional(s.string),
  problems: s.optional(s.array(problem)),
  last_commit_age_ms: s.optional(s.natural),
  figures: s.optional(figures),
  version: s.nullable(s.string),
}
export const taskStatus = s.named('TaskStatus', s.object({ id: s.natural, ...state }))
export const status = s.named(
  'ConnectorStatus',
  s.object({ name: s.string, connector: s.object(state), tasks: s.array(taskStatus), type: s.string }),
)
export const connectorList = s.union(
  strings,
  s.record(s.object({ status: s.optional(status), info: s.optional(connector) })),
)
export const topics = s.record(s.object({ topics: strings }))

const position = s.record(s.unknown)
export const offsets = s.named(
  'Offsets',
  s.object({ offsets: s.array(s.object({ partition: position, offset: s.nullable(position) })) }),
)
export const offsetChanges = withReader(offsets, readOffsetEntries)
export const message = s.named('Message', s.object({ message: s.string }))

export const plugin = s.named('Plugin', s.object({ class: s.string, type: s.string, version: s.string }))
export const configKey = s.named(
  'ConfigKey',
  s.object({
    name: s.string,
    type: s.string,
    required: s.boolean,
    default_value: s.nullable(s.string),
    importance: s.string,
    documentation: s.string,
    group: s.nullable(s.string),
    width: s.string,
    display_name: s.string,
    dependents: strings,
    order: s.integer,
  }),
)
const configValue = s.object({
  name: s.string,
  value: s.nullable(s.string),
  recommended_values: strings,
  errors: strings,
  visible: s.boolean,
})
export const validation = s.named(
  'Validation',
  s.object({
    name: s.string,
    error_count: s.natural,
    warnings: s.optional(strings),
    groups: strings,
    configs: s.array(s.object({ definition: s.nullable(configKey), value: configValue })),
  }),
)
