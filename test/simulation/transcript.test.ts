import { describe, expect, it } from 'vitest'
import { Transcript } from '../../src/simulation/transcript.ts'

/** The hash of a transcript with a stack trace from a checkout in `directory`. */
function hashOf(directory: string, reason = 'it broke'): string {
  const transcript = new Transcript(() => 7, true)
  const error = `Error: ${reason}\n    at Log.append (${directory}/src/storage/log.ts:1:2)\n    at async ${directory}/bin.ts:3:4`
  transcript.logOf('node 1').error('Request failed with an internal error', { error })
  expect(transcript.lines.join()).toContain(directory)
  return transcript.hash
}

describe('a transcript', () => {
  it('hashes the error message but not the paths in its stack trace', () => {
    expect(hashOf('/home/one')).toBe(hashOf('/srv/elsewhere/two'))
    expect(hashOf('/home/one')).not.toBe(hashOf('/home/one', 'it broke again'))
  })
})
