import { expect, it } from 'vitest'
import { prometheusFormat } from '../../../src/runtime/node/metrics/prometheus-format.ts'

it('formats a large metric over several turns, with one header', async () => {
  const samples = Array.from({ length: 10_001 }, (_, value) => ({ labels: { id: `${value}` }, value }))
  let turnCount = 0
  const count = () => {
    turnCount++
    immediate = setImmediate(count)
  }
  let immediate = setImmediate(count)
  const page = await prometheusFormat()([
    { name: 'large', help: 'Two\nlines.', type: 'gauge', samples },
    { name: 'empty', help: 'Empty.', type: 'gauge', samples: [] },
  ])
  clearImmediate(immediate)

  const expected = [
    '# HELP large Two\\nlines.',
    '# TYPE large gauge',
    ...samples.map(({ value }) => `large{id="${value}"} ${value}`),
    '# HELP empty Empty.',
    '# TYPE empty gauge',
  ]
  expect(String(page).split('\n').slice(0, expected.length)).toEqual(expected)
  expect(turnCount).toBeGreaterThanOrEqual(5)
})
