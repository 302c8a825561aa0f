/** The parts of a JSON Schema that did not change are compatible, and only those count as unchanged. */
import { expect, it } from 'vitest'
import { brokenRules, jsonSchema } from './support.ts'

const [string, integer, boolean] = ['string', 'integer', 'boolean'].map((type) => ({ type }))
const closed = (properties) => ({ type: 'object', properties, additionalProperties: false })

it('accepts an unchanged part beside a change, and a oneOf that gains a branch beside a nested anyOf', () => {
  const branches = [{ type: 'null' }, { anyOf: [string, integer] }]
  const before = jsonSchema(closed({ a: { oneOf: branches } }))
  for (const properties of [{ a: { oneOf: branches }, b: string }, { a: { oneOf: [boolean, ...branches] } }])
    expect(brokenRules(before, jsonSchema(closed(properties)))).toEqual([])
})

it('accepts a $ref without a target only where both schemas have it', () => {
  const remote = (name, more = {}) =>
    jsonSchema(closed({ a: { $ref: name }, ...more }), {}, { registered: true })
  expect(brokenRules(remote('a.json'), remote('a.json', { b: string }))).toEqual([])
  expect(brokenRules(remote('a.json'), remote('b.json'))).toEqual(['UNRESOLVED_REFERENCE_CHANGED'])
})

it('finds a change at any depth of a recursive schema', () => {
  const nested = (leaf) => jsonSchema(closed({ self: { $ref: '#' }, a: closed({ b: closed({ leaf }) }) }))
  expect(brokenRules(nested(string), nested(integer))).toEqual(['TYPE_CHANGED'])
})

it.each([
  [[string, integer], { ...string, maxLength: 5 }],
  [[{ type: 'number' }, { type: 'null' }], integer],
])('refuses a oneOf in which a value of the nested anyOf %j also matches %j', (anyOf, other) => {
  expect(brokenRules(jsonSchema({ anyOf }), jsonSchema({ oneOf: [{ anyOf }, other] }))).toEqual([
    'COMBINED_TYPE_CHANGED',
  ])
})
