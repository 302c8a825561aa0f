/** Pending commands while the log rolls back on a full disk. */
import { describe, expect, it } from 'vitest'
import { MetadataUnavailable } from '../../../src/broker/quorum/errors.ts'
import type { MetadataCommand } from '../../../src/broker/quorum/metadata-quorum.ts'
import { Proposals } from '../../../src/broker/quorum/proposals.ts'
import { emptyImage } from '../../../src/coordination/metadata/image/image.ts'

/** Sets a config, and writes no record if it is already set. */
const set: MetadataCommand<string> = (image) =>
  image.configs.size > 0
    ? { records: [], reply: 'it is set already' }
    : {
        records: [
          { type: 'ConfigRecord', value: { resourceType: 2, resourceName: 'a', name: 'k', value: 'v' } },
        ],
        reply: 'set',
      }

describe('a command that changes nothing', () => {
  it('is not confirmed by a change that was just rolled back', async () => {
    let endOffset = 5
    const proposals = new Proposals({
      endOffset: () => endOffset,
      append: () => ({
        appended: { epoch: 1, baseOffset: endOffset, endOffset: ++endOffset },
        sizeBytes: 80,
      }),
    })
    proposals.activate(emptyImage)
    const first = proposals.submit(set)
    // The disk is full. The log has rolled back, but reports it only at the end of the turn.
    endOffset = 5
    const second = proposals.submit(set)
    proposals.onRolledBack(5, emptyImage)
    proposals.takeCommitted(5)?.settle()
    await expect(first).rejects.toBeInstanceOf(MetadataUnavailable)
    await expect(second).rejects.toBeInstanceOf(MetadataUnavailable)
  })
})
