/** Tests the topology without a broker. */
import { TestDriver } from 'sluice/streams'
import { expect, it } from 'vitest'
import { candles, signals, ticks, tradingTopology } from './trading-topology.js'

const tick = (price: number, timeMs: number) => ({ key: 'ACME', value: { price, size: 1, timeMs } })

it('orders the ticks of a candle by their own time, and drops those after the grace period', () => {
  const driver = new TestDriver(tradingTopology())
  driver.pipe(ticks, tick(12, 30_000), tick(20, 64_000), tick(10, 1_000), tick(21, 65_000), tick(99, 59_000))
  expect(driver.read(candles).map(({ value }) => value)).toEqual([
    { startMs: 0, open: 10, high: 12, low: 10, close: 12, volume: 2 },
  ])
  expect(driver.counts.dropped.late).toBe(1)
})

it('raises a signal only when the trend changes', () => {
  const driver = new TestDriver(tradingTopology())
  driver.pipe(ticks, ...[1, 2, 3, 4, 1].map((price, minute) => tick(price, minute * 60_000)))
  driver.advanceStreamTime(65_000)
  expect(driver.read(signals).map(({ value }) => value)).toEqual([
    { action: 'buy', price: 3 },
    { action: 'sell', price: 1 },
  ])
})
