import { expect, it } from 'vitest'
import { PRIVATE_TAGS } from '../../src/protocol/private-tags.ts'

it('no struct uses a tag twice', () => {
  const reusing = Object.entries(PRIVATE_TAGS).filter(
    ([, tags]) => new Set(Object.values(tags)).size < Object.keys(tags).length,
  )
  expect(reusing).toEqual([])
})
