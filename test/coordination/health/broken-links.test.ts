import { expect, it } from 'vitest'
import {
  betterController,
  brokersToDemote,
  isCutOff,
  unreachableImpairment,
  withoutLinks,
} from '../../../src/coordination/health/broken-links.ts'

/** `1>2` means that broker 1 cannot connect to broker 2. */
const linksOf = (...texts: string[]) => texts.map((text) => ({ from: Number(text[0]), to: Number(text[2]) }))

it.each([
  ['the leader of a single link', ['1>2'], [], [2]],
  ['the leader of a single link, whatever its id', ['2>1'], [], [1]],
  ['a follower that reaches no leader', ['1>2', '1>3'], [], [1]],
  ['a leader that no follower reaches', ['2>1', '3>1'], [], [1]],
  ['one end of a link that fails both ways', ['1>2', '2>1'], [], [2]],
  ['the end that is already relieved', ['1>2', '2>1'], [1], [1]],
  ['the common end of two links, although another is relieved', ['1>3', '2>3'], [1], [3]],
  ['a broker that has no work in any case', ['9>1'], [1], [9]],
  ['one end of each unrelated link', ['1>2', '3>4'], [], [4, 2]],
])('relieves %s', (_name, texts, relieved, expected) => {
  const demotions = { isIdle: (id) => id === 9, isDemoted: (id) => relieved.includes(id) }
  expect([...brokersToDemote(linksOf(...texts), demotions).keys()]).toEqual(expected)
})

it.each([
  [['2>1'], 'broker 2 cannot connect to its Kafka port', [2]],
  [['1>3', '1>2'], 'it cannot connect to the Kafka port of brokers 2, 3', [2, 3]],
  [
    ['3>1', '2>1', '1>2'],
    'brokers 2, 3 cannot connect to its Kafka port, and it cannot connect to the Kafka port of broker 2',
    [2, 3],
  ],
])('describes the links %j of broker 1, the same in any order', (texts, message, peers) => {
  expect(unreachableImpairment(1, linksOf(...texts))).toEqual({
    cause: 'broker-unreachable',
    message,
    directoryIds: null,
    peers,
    links: linksOf(...texts.toSorted()),
  })
})

it('names no broken link during the hold', () => {
  expect(withoutLinks(unreachableImpairment(1, linksOf('2>1')))).toEqual({
    cause: 'broker-unreachable',
    message: 'its connections with broker 2 failed a short time ago',
    directoryIds: null,
    peers: [2],
  })
})

it.each([
  ['no replica reaches it', ['2>1', '3>1'], [1, 2, 3], true],
  ['one replica reaches it', ['2>1'], [1, 2, 3], false],
  ['the only running replica does not reach it', ['2>1'], [1, 2], true],
  ['it cannot connect to the others', ['1>2', '1>3'], [1, 2, 3], false],
  ['no other replica runs', ['2>1', '3>1'], [1], false],
])('decides whether a leader is cut off if %s', (_, texts, active, expected) => {
  const impairments = new Map([[1, [unreachableImpairment(1, linksOf(...texts))]]])
  expect(isCutOff(impairments, [1, 2, 3], 1, (id) => active.includes(id))).toBe(expected)
})

it.each([
  ['gives way to a voter that a lost one reaches', [1], [2, 3], [1], 1],
  ['stays while a majority of the voters is usable', [1], [2, 3], [1, 3], null],
  ['stays if the lost voter reaches no other', [1], [3], [1], null],
  ['stays if every voter reaches it', [1, 2], [2, 3], [1], null],
])('the controller %s', (_, ownCallers, firstCallers, usable, successor) => {
  const voter = (id: number, callers: number[]) => ({ id, isUsable: usable.includes(id), callers })
  expect(betterController(voter(3, ownCallers), [voter(1, firstCallers), voter(2, [])])).toBe(successor)
})

it('does not take half of the voters for a majority', () => {
  const voter = (id: number, callers: number[]) => ({ id, isUsable: id > 2, callers })
  expect(betterController(voter(4, [1, 3]), [voter(1, [2]), voter(2, []), voter(3, [])])).toBe(1)
})
