import { expect, it } from 'vitest'
import { schemas } from '../../../../src/services/connect/api/index.ts'
import { trackCapture } from '../../../../src/services/connect/runtime/capture-progress.ts'

const valueSchema = schemas.struct(
  ['before', 'after', 'op'].map((name) => ({ name, schema: schemas.string() })),
  { name: 'shop.Envelope' },
)
const event = (topic: string, op: string, snapshot: string) => ({
  topic,
  valueSchema,
  value: { op, ts_ms: 1_250n, source: { snapshot, ts_ms: 1_000n } },
})

it("counts a snapshot's rows and tables until its last row, and then follows the delay", () => {
  const figures = {}
  trackCapture(figures, [
    event('a', 'r', 'first'),
    event('a', 'r', 'true'),
    event('b', 'r', 'first_in_data_collection'),
  ])
  expect(figures).toEqual({ snapshot: { rows: 3, tables: 2, topic: 'b', complete: false } })

  const others = [
    { topic: 'b', value: null },
    { topic: 'c', value: { op: 'r', source: { snapshot: 'true' } } },
  ]
  trackCapture(figures, [
    event('b', 'r', 'last'),
    event('a', 'r', 'incremental'),
    event('a', 'u', 'false'),
    ...others,
  ])
  expect(figures).toEqual({
    snapshot: { rows: 4, tables: 2, topic: 'b', complete: true },
    delay_ms: 250,
    last_change_ms: 1_250,
  })
})
