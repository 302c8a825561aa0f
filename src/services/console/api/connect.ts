/** What the console shows of Connect. */
import * as s from '../../common/http/api/schema.ts'
import { name, partition, stringOrNull, strings, text } from './fields.ts'

export const connectorConfig = s.record(text)
export type ConnectorConfig = s.Infer<typeof connectorConfig>

export const haltedRecord = s.object({ topic: name, partition, offset: s.natural })
export type HaltedRecord = s.Infer<typeof haltedRecord>

const unitState = {
  state: s.string,
  worker: s.string,
  trace: stringOrNull,
  skippable: s.described(
    'The records that have halted a sink by their own fault.',
    s.optional(s.array(haltedRecord)),
  ),
  lastCommitAgeMs: s.optional(s.natural),
}
export type UnitState = s.InferFields<typeof unitState>

const figures = s.object({
  skippedCount: s.integer,
  lastSkippedMs: s.optional(s.integer),
  lastSkipped: s.described('Which record, and why, if the user may see records.', s.optional(s.string)),
  delayMs: s.optional(s.integer),
  lastChangeMs: s.optional(s.integer),
  retainedWalBytes: s.optional(s.integer),
  snapshot: s.optional(
    s.object({ rows: s.integer, tables: s.integer, topic: s.string, complete: s.boolean }),
  ),
})

export const connectorSummary = s.object({
  name: s.string,
  type: s.string,
  plugin: s.string,
  ...unitState,
  overall: s.described('The state of the connector and its tasks together.', s.string),
  tasks: s.array(s.object({ id: s.integer, ...unitState })),
  problem: s.described(
    'The first that it or a task reports, if the user may see records.',
    s.optional(s.string),
  ),
  figures: s.described("Kafka's worker reports none.", s.optional(figures)),
})
export type ConnectorSummary = s.Infer<typeof connectorSummary>

export const connectorView = s.object({
  ...connectorSummary.fields,
  config: s.described('With its secrets hidden.', connectorConfig),
})
export type ConnectorView = s.Infer<typeof connectorView>

/** Both are JSON, as text, because a double would round their integers. */
export const connectorOffset = s.object({ partition: s.string, offset: s.string })
export type ConnectorOffset = s.Infer<typeof connectorOffset>

export const pluginSummary = s.object({ name: s.string, type: s.string, version: stringOrNull })
export type PluginSummary = s.Infer<typeof pluginSummary>

export const pluginKey = s.object({
  name: s.string,
  type: s.string,
  isRequired: s.boolean,
  default: stringOrNull,
  documentation: s.string,
  importance: s.string,
  /** The values that the plugin recommends. */
  choices: strings,
})
export type PluginKey = s.Infer<typeof pluginKey>

export const configProblem = s.object({ key: s.string, message: s.string })
export type ConfigProblem = s.Infer<typeof configProblem>

export const recordTrial = s.object({
  summary: s.described('Which record was tried, or why none was.', s.string),
  problems: s.array(configProblem),
})
export type RecordTrial = s.Infer<typeof recordTrial>
