/** What the console shows of a SQL server. */
import * as s from '../../common/http/api/schema.ts'
import { integers, stringOrNull, strings, text } from './fields.ts'

const title = s.optional(s.string)
export const section = s.named(
  'Section',
  s.union(s.object({ title, lines: strings }), s.object({ title, columns: strings, rows: s.array(strings) })),
)

const entry = s.object({ timestamp: s.integer, message: s.string })

export const queryView = s.object({
  state: s.string,
  canTerminate: s.described('The query of a SOURCE TABLE ends only with its table.', s.boolean),
  problems: s.described('Why it does not advance now.', strings),
  skips: s.described(
    'The problems that SKIP ends.',
    s.array(s.object({ id: s.string, of: s.choice(['record', 'value']), message: s.string })),
  ),
  warnings: s.array(entry),
  pastErrors: s.array(entry),
  processingLog: s.array(entry),
  withheld: s.described('Why those five are empty for this user.', stringOrNull),
  sections: s.described('The rest of EXPLAIN.', s.array(section)),
})
export type QueryView = s.Infer<typeof queryView>

export const sqlOverview = s.object({
  sources: s.array(
    s.object({
      name: s.string,
      type: s.choice(['STREAM', 'TABLE']),
      topic: s.string,
      keyFormat: s.string,
      valueFormat: s.string,
      isWindowed: s.optional(s.boolean),
      columns: s.array(s.object({ name: s.string, type: s.string })),
    }),
  ),
  queries: s.array(
    s.object({
      id: s.string,
      queryType: s.string,
      state: s.string,
      queryString: s.string,
      sources: s.optional(strings),
      sinks: strings,
      sinkKafkaTopics: s.optional(strings),
      statusCount: s.optional(s.record(s.integer)),
      problem: s.optional(s.string),
      consumerGroupId: s.optional(s.string),
      droppedCount: s.optional(s.integer),
      lastWarning: s.optional(s.object({ ...entry.fields, kind: s.string })),
    }),
  ),
  functions: strings,
})
export type SqlOverview = s.Infer<typeof sqlOverview>

export const sqlStatement = s.object({ text: s.string, line: s.natural, isChange: s.boolean })
export type SqlStatement = s.Infer<typeof sqlStatement>

export const sqlRunInput = { sql: text, from: s.choice(['earliest', 'latest']), isConfirmed: s.flag }
export type SqlRunInput = s.InferFields<typeof sqlRunInput>

/** A line of the response. Nothing has run if the only one is `confirm`. */
export const sqlRunEvent = s.union(
  s.object({ confirm: strings }),
  s.object({ sections: s.array(section) }),
  s.object({
    header: s.object({
      columns: s.array(s.object({ name: s.string, isNumeric: s.boolean })),
      keyColumns: s.nullable(integers),
      isPush: s.boolean,
    }),
  }),
  s.object({ rows: s.array(s.object({ cells: s.array(stringOrNull), isTombstone: s.boolean })) }),
  s.object({ warning: s.object({ kind: s.string, message: s.string }) }),
  /** Follows each statement of a script but the last. */
  s.object({ completed: s.natural }),
  s.object({
    error: s.string,
    isUnknown: s.described('The statement may have been executed.', s.optional(s.boolean)),
  }),
  s.object({ executed: s.integer }),
)
export type SqlRunEvent = s.Infer<typeof sqlRunEvent>
