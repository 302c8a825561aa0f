import { expect, test } from 'vitest'
import { MetricsRegistry } from '../../src/runtime/metrics/metrics.ts'

test.each([
  ['wait_ms', '250', 200],
  ['wait_seconds', '0.25', 0.2],
])('the histogram %s reports in the unit of its name', (name, bound, sum) => {
  const metrics = new MetricsRegistry()
  metrics.histogram(name, 'A wait.').observe(200)
  const [{ samples }] = metrics.snapshot()
  expect(samples.find(({ value }) => value > 0).labels).toEqual({ le: bound })
  expect(samples.find(({ suffix }) => suffix === '_sum').value).toBe(sum)
})
