import { expect, it } from 'vitest'
import { startAdmin } from './admin/support.ts'

it('doubles the delay between retries from 50 ms to 1 s, with jitter', async () => {
  const { cluster } = await startAdmin()
  for (const [index, expectedMs] of [50, 100, 200, 400, 800, 1000, 1000].entries()) {
    const delays = Array.from({ length: 20 }, () => cluster.retryDelayMs(index + 1))
    expect(Math.min(...delays)).toBeGreaterThanOrEqual(expectedMs / 2)
    expect(Math.max(...delays)).toBeLessThanOrEqual(expectedMs)
    expect(new Set(delays).size).toBeGreaterThan(1)
  }
})
