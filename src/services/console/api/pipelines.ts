/** The connectors, topics and queries that records pass through. */

import * as s from '../../common/http/api/schema.ts'
import { integerOrNull, stringOrNull, strings } from './fields.ts'
import { reading } from './readings.ts'

const step = s.named(
  'PipelineStep',
  s.object({
    id: s.string,
    kind: s.choice(['source', 'topic', 'query', 'sink']),
    name: s.string,
    detail: s.described("A connector's plugin, or the streams and tables on a topic.", s.string),
    state: stringOrNull,
    attention: s.nullable(s.object({ severity: s.choice(['bad', 'warning']), message: s.string })),
    rate: s.described('Offsets per second, over the last minute.', s.nullable(s.number)),
    lag: s.described("That of a query's or a sink's group.", integerOrNull),
    delayMs: s.described(
      'How long after its commit a capture has read its last change.',
      s.nullable(reading(s.integer)),
    ),
    dropped: s.described('Since the query or the connector was created.', integerOrNull),
    groupId: stringOrNull,
    inputs: s.described('The ids of the steps that it reads.', strings),
  }),
)
export type PipelineStep = s.Infer<typeof step>

export const pipelinesView = s.object({
  steps: s.array(step),
  omissions: s.described('Why the steps of a service are missing.', strings),
})
