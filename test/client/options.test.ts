/** The validation of options, and the built-in serializers. */
import { expect, it } from 'vitest'
import { checkOptions } from '../../src/client/options.ts'
import { defineTopic, serializers } from '../../src/client/topic.ts'
import { rule } from '../../src/common/options.ts'

const rules = { lingerMs: rule.integer(0), groupId: rule.text, acks: rule.oneOf(0, 1, 'all') }

it.each([
  [{ 'linger.ms': 5 }, 'a thing has no option "linger.ms"; use lingerMs'],
  [{ linger: 5 }, 'use lingerMs'],
  [{ gruopId: 'g' }, 'use groupId'],
  [{ group: 'g' }, 'use groupId'],
  [{ constructor: 1 }, 'its options are lingerMs, groupId, acks'],
  [{ lingerMs: '5' }, 'lingerMs of a thing must be an integer from 0 to 2147483647'],
  [{ acks: 2 }, 'must be 0 or 1 or "all"'],
  [null, 'must be an object'],
])('refuses %j', (options, message) => {
  expect(() => checkOptions('a thing', options, rules, { group: 'groupId' })).toThrow(message)
})

it.each([
  ['string', serializers.string, '\ufeffé', 'efbbbfc3a9'],
  ['json', serializers.json(), { a: 1 }, '7b2261223a317d'],
  ['int32', serializers.int32, -2, 'fffffffe'],
  ['int64', serializers.int64, 2n ** 63n - 1n, '7fffffffffffffff'],
  ['float64', serializers.float64, 1.5, '3ff8000000000000'],
])('%s has the bytes of Java, and refuses others', (_, serializer, value, hex) => {
  expect(serializer.serialize(value).toString('hex')).toBe(hex)
  expect(serializer.deserialize(Buffer.from(hex, 'hex'))).toEqual(value)
  expect(() => serializer.deserialize(Buffer.from([0xff]))).toThrow()
})

it('explains a serializer factory that was not called', () => {
  expect(() => defineTopic('t', { value: serializers.json })).toThrow('serializers.json()')
})
