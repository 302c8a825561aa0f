import { expect, it } from 'vitest'
import { deadLetterTopicOf } from '../../src/common/dead-letter-topic.ts'
import { normalizeTopicName, topicNameProblem } from '../../src/coordination/metadata/topic-name.ts'

it('is dlq.GROUP if that is a valid topic name', () => {
  for (const id of ['mailers', 'eu.billing_v2-blue', 'g'.repeat(245)])
    expect(deadLetterTopicOf(id)).toBe(`dlq.${id}`)
})

it('gives any other group a valid topic of its own', () => {
  const long = 'g'.repeat(300)
  const lookalike = deadLetterTopicOf('a b').slice('dlq.'.length)
  const ids = ['a b', 'a:b', 'a-b', 'aäb', 'a😀b', `${long}1`, `${long}2`, 'g'.repeat(246), lookalike]
  const names = ids.map(deadLetterTopicOf)

  expect(names.map(topicNameProblem)).toEqual(ids.map(() => undefined))
  expect(new Set(names.map(normalizeTopicName)).size).toBe(ids.length)
  expect(names[0]).toMatch(/^dlq\.a-b--[0-9a-f]{16}$/)
})
