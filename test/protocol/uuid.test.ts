import { expect, it } from 'vitest'
import { readUuid, writeUuid } from '../../src/protocol/uuid.ts'

it('tells apart cached ids that differ in any one byte, in a buffer that is reused', () => {
  const buffer = Buffer.alloc(18)
  for (let step = 0; step < 600; step++) {
    buffer[1 + (step % 16)]++
    const text = buffer.toString('base64url', 1, 17)
    for (const _ of ['new', 'cached']) {
      expect(readUuid(buffer, 1)).toBe(text)
      const written = Buffer.alloc(18)
      expect([writeUuid(text, written, 1), written]).toEqual([true, buffer])
    }
  }
})

it.for(['', 'A'.repeat(21), `${'A'.repeat(21)}B`])('does not write %j', (text) => {
  expect(writeUuid(text, Buffer.alloc(16), 0)).toBe(false)
})
