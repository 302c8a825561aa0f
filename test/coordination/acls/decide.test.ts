/** Validation and limits of CreateAcls and DeleteAcls. */
import { expect, it } from 'vitest'
import { everyAcl } from '../../../src/coordination/acls/acl-filter.ts'
import { decideCreateAcls } from '../../../src/coordination/acls/create-acls.ts'
import { decideDeleteAcls } from '../../../src/coordination/acls/delete-acls.ts'
import { aclLimits } from '../../../src/coordination/acls/limits.ts'
import { emptyImage, type MetadataImage } from '../../../src/coordination/metadata/image/image.ts'
import { errorCode } from '../../../src/protocol/errors.ts'
import { applied } from '../metadata/support.ts'

const valid = {
  resourceType: 2,
  resourceName: 'orders',
  resourcePatternType: 3,
  principal: 'User:a',
  host: '*',
  operation: 3,
  permissionType: 3,
}
let ids = 0
const create = (image: MetadataImage, creations: readonly (typeof valid)[]) =>
  decideCreateAcls(image, { creations }, () => String(ids++))
const many = (count: number, prefix = '') =>
  Array.from({ length: count }, (_, index) => ({ ...valid, resourceName: `${prefix}${index}` }))
const withAcls = (image: MetadataImage, creations: readonly (typeof valid)[]) =>
  applied(image, create(image, creations).records)

it.each([
  [{ resourceType: 99 }, 'Invalid resourceType UNKNOWN'],
  [{ resourcePatternType: 2 }, 'Invalid patternType MATCH'],
  [{ operation: 1 }, 'Invalid operation ANY'],
  [{ resourceType: 4 }, 'The only valid name for the CLUSTER resource is kafka-cluster'],
  [{ resourceName: '' }, 'Invalid empty resource name'],
  [{ principal: 'a' }, 'Could not parse principal from `a`'],
  [{ host: 'h'.repeat(1_025) }, 'longer than 1024 characters'],
])('refuses one invalid ACL and creates the others (%#)', (change, message) => {
  const { records, reply } = create(emptyImage, [{ ...valid, ...change }, valid])
  expect(reply.results).toMatchObject([
    { errorCode: errorCode.INVALID_REQUEST, errorMessage: expect.stringContaining(message) },
    { errorCode: 0 },
  ])
  expect(records).toHaveLength(1)
})

it('stores an ACL once', () => {
  const image = withAcls(emptyImage, [valid, valid])
  expect(image.acls.size).toBe(1)
  expect(create(image, [valid])).toMatchObject({ records: [], reply: { results: [{ errorCode: 0 }] } })
})

it('deletes an ACL once, and reports it under every filter that matches', () => {
  const filters = [
    everyAcl,
    { ...everyAcl, resourceNameFilter: 'orders' },
    { ...everyAcl, principalFilter: 'User:*' },
  ]
  const { records, reply } = decideDeleteAcls(withAcls(emptyImage, [valid]), { filters })
  expect(records).toHaveLength(1)
  expect(reply.filterResults.map(({ matchingAcls }) => matchingAcls.length)).toEqual([1, 1, 0])
})

it('changes nothing if a request exceeds a limit', () => {
  const { aclsPerRequestMax } = aclLimits
  const image = withAcls(withAcls(emptyImage, many(aclsPerRequestMax)), [valid])
  const creation = create(image, many(aclsPerRequestMax + 1, 'more'))
  expect([creation.records, creation.reply.results[0]?.errorCode]).toEqual([[], errorCode.POLICY_VIOLATION])
  const scans = Array.from({ length: 300 }, () => ({ ...everyAcl, hostFilter: 'none' }))
  for (const [filters, message] of [
    [[everyAcl], 'more than 10000'],
    [scans, 'too broad'],
  ] as const) {
    const { records, reply } = decideDeleteAcls(image, { filters })
    expect([records, reply.filterResults[0]?.errorMessage]).toEqual([[], expect.stringContaining(message)])
  }
})
