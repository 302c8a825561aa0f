/** The events for `pg_logical_emit_message`. */

import { type SourceRecord, type Struct, type StructSchema, schemas } from '../../../api/index.ts'
import { binaryType } from '../common/column-types.ts'
import { selectorOf } from '../common/filters.ts'
import { fieldsOf, TRANSACTION_BLOCK } from '../common/table.ts'
import type { LogicalMessage } from './pgoutput.ts'
import type { Session } from './session.ts'

const PREFIX = schemas.string({ optional: true })

const struct = (name: string, fields: Parameters<typeof fieldsOf>[0]): StructSchema =>
  schemas.struct(fieldsOf(fields), { name: `io.debezium.connector.postgresql.${name}`, version: 1 })

/** The result returns no record for a prefix that is not captured. */
export function messageBuilderOf({ config, context, events }: Session) {
  const isCaptured = selectorOf(config['message.prefix.include.list'], config['message.prefix.exclude.list'])
  const binary = binaryType(config['binary.handling.mode'])
  const topic = `${config['topic.prefix']}.message`
  const keySchema = struct('MessageKey', { prefix: PREFIX })
  const valueSchema = struct('MessageValue', {
    op: schemas.string(),
    ts_ms: schemas.int64({ optional: true }),
    source: events.sourceSchema,
    transaction: TRANSACTION_BLOCK,
    message: struct('Message', { prefix: PREFIX, content: { ...binary.schema, optional: true } }),
  })

  return ({ prefix, content }: LogicalMessage, source: Struct, transactionId: string): SourceRecord[] => {
    if (!isCaptured(prefix)) return []
    const value = {
      op: 'm',
      ts_ms: BigInt(Math.floor(context.clock.wallMs())),
      source,
      transaction: events.count(topic, transactionId),
      message: { prefix, content: binary.decode(content) },
    }
    return [{ topic, key: { prefix }, keySchema, value, valueSchema }]
  }
}
