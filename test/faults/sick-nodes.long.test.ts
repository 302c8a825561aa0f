import { expect, it } from 'vitest'
import { DEFAULTS, runSickNodes } from './scenarios/sick-nodes.ts'

it('kafkajs sends a file through a full disk, hanging syncs and three full disks', async () => {
  const { isIntact } = await runSickNodes(DEFAULTS)
  expect(isIntact).toBe(true)
}, 400_000)
