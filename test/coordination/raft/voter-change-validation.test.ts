/** Validation of voter changes (KIP-853). */
import { describe, expect, it } from 'vitest'
import {
  type VoterChangeContext,
  validateVoterChange,
} from '../../../src/coordination/raft/leader/voter-change-validation.ts'
import { UNKNOWN_DIRECTORY, type Voter } from '../../../src/coordination/raft/message.ts'

/** `1a 2b:9` is voter 1 on directory a, and voter 2 on directory b at port 9. `?` is an unknown directory. */
function voters(text: string): Voter[] {
  return text
    .split(' ')
    .filter((word) => word !== '')
    .map((word) => {
      const [, id = '', disk = '', port = '1'] = /^(\d+)(\S)(?::(\d+))?$/.exec(word) ?? []
      return {
        id: Number(id),
        directoryId: disk === '?' ? UNKNOWN_DIRECTORY : disk,
        endpoints: [{ name: 'CONTROLLER', host: 'h', port: Number(port) }],
      }
    })
}

function facts(before: string, after: string, caughtUp: string, heard = after): VoterChangeContext {
  return {
    voters: voters(before),
    proposed: voters(after),
    hasCommitted: true,
    isChanging: false,
    caughtUp: voters(caughtUp),
    active: voters(heard),
  }
}

describe('a voter change', () => {
  it.each([
    ['1a 2b 3c', '1a 2b 3c 4d', '4d', null],
    ['1a 2b 3c', '1a 2b', '', null],
    ['1a 2b 3c', '1a 2b 3c', '', null],
    ['1a 2b 3c', '1a 2b 3c:9', '', null],
    ['1a 2b 3?', '1a 2b 3c', '3c', null],
    ['1a', '1a 2b', '2b', null],
    ['1a 2b', '1a', '', null],
    ['1a 2b 3c', '1a 2b 3c 4d', '', 'not-caught-up'],
    ['1a 2b 3c', '1a 2b 3c 4d', '4e', 'not-caught-up'],
    ['1a 2b 3c', '1a 2b 3c 4?', '4d', 'not-caught-up'],
    ['1a 2b 3?', '1a 2b 3c', '3d', 'not-caught-up'],
    ['1a 2b 3c', '1a 2b 3c 4d 5e', '4d 5e', 'not-one-change'],
    ['1a 2b 3c', '1a', '', 'not-one-change'],
    ['1a 2b 3c', '1a 2b 4d', '4d', 'not-one-change'],
    ['1a 2b 3c', '1a 2b 3d', '3d', 'not-one-change'],
    ['1a 2b 3c', '1a 2b 3?', '', 'not-one-change'],
    ['1a 2b 3c', '1a:9 2b:9 3c', '', 'not-one-change'],
    ['1a 2b 3c', '1a 2b:9', '', 'not-one-change'],
    ['1a 2b 3c', '1a 2b 3c 3c', '', 'not-one-change'],
    ['1a', '', '', 'not-one-change'],
  ] as const)('from %s to %s, caught up %s: %s', (before, after, caughtUp, refusal) => {
    expect(validateVoterChange(facts(before, after, caughtUp))).toBe(refusal)
  })

  it.each([
    ['1a 2b 3c', '1a 3c', '1a 2b', 'no-majority-left'],
    ['1a 2b 3c', '1a 2b', '1a 2b', null],
    ['1a 2b 3c', '2b 3c', '1a 2b', 'no-majority-left'],
    ['1a 2b 3c 4d', '1a 2b 3c', '1a 2b 4d', null],
    ['1a 2b', '1a', '1a', null],
    ['1a 2b 3c', '1a 3c', '1a 3d', 'no-majority-left'],
  ] as const)('from %s to %s, with %s active: %s', (before, after, heard, refusal) => {
    expect(validateVoterChange(facts(before, after, '', heard))).toBe(refusal)
  })

  it('waits for a commit in the epoch and for the previous change', () => {
    const good = facts('1a 2b', '1a', '')
    expect(validateVoterChange({ ...good, hasCommitted: false })).toBe('not-leader')
    expect(validateVoterChange({ ...good, isChanging: true })).toBe('change-in-progress')
  })

  it('is limited in the number of voters', () => {
    const many = Array.from({ length: 32 }, (_, index) => `${index}a`)
    const change = facts(many.slice(1).join(' '), many.join(' '), '0a')
    expect(validateVoterChange(change)).toBe('not-one-change')
  })
})
