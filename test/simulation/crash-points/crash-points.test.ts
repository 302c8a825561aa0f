/** The crash points of a few cheap operations. `crash-points.long.test.ts` covers all operations. */
import { describe, expect, it } from 'vitest'
import { expectRecovery, operations } from './checks.ts'
import { walk } from './walk.ts'

describe('an operation interrupted at any disk call', () => {
  it.each(['checkpoint', 'segment roll', 'topic creation', 'directory format', 'vote'] as const)(
    '%s',
    async (name) => {
      expectRecovery(await walk(name, operations[name]))
    },
  )

  it.each([
    ['a directory', 'topic creation', 'syncDirectory'],
    ['a file', 'append', 'sync'],
    ['the quorum state file', 'vote', 'sync'],
  ] as const)('fails on a disk that lies about syncing %s', async (_what, name, call) => {
    const row = await walk(name, operations[name], (operation) =>
      operation === call ? { kind: 'lying-sync' } : null,
    )
    expect(row.violations.length).toBeGreaterThan(0)
  })
})
