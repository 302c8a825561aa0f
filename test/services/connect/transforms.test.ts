/** The transforms give the results that test/interop/connect has compared with Java's. */
import { createHash } from 'node:crypto'
import { expect, it } from 'vitest'
import { applyInSluice, CASES } from '../../interop/connect/transform-cases.ts'

it('keeps the compared results', async () => {
  const lines = []
  for (const test of CASES) {
    const result = JSON.stringify(await applyInSluice(test).catch(() => 'error'))
    // The results repeat long schemas. The interop script prints them in full.
    lines.push(
      `${result.length < 10 ? result : createHash('sha256').update(result).digest('hex').slice(0, 8)} ${test.name}\n`,
    )
  }
  await expect(lines.join('')).toMatchFileSnapshot('transforms.snapshot.txt')
})
