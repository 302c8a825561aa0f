/** DescribeAcls: the ACLs that match a filter, grouped by resource pattern. */
import type { DescribeAclsRequest, DescribeAclsResponseInput } from '../../protocol/messages/describe-acls.ts'
import type { MetadataImage } from '../metadata/image/image.ts'
import type { Acl } from './acl.ts'
import { matchesFilter } from './acl-filter.ts'

type Resource = Pick<Acl, 'resourceType' | 'resourceName' | 'patternType'> & { readonly acls: Acl[] }

export function describeAclsError(
  _request: DescribeAclsRequest,
  code: number,
  errorMessage: string,
): DescribeAclsResponseInput {
  return { throttleTimeMs: 0, errorCode: code, errorMessage, resources: [] }
}

export function describeAcls(image: MetadataImage, filter: DescribeAclsRequest): DescribeAclsResponseInput {
  const resources = new Map<string, Resource>()
  for (const [, acl] of image.acls) {
    if (!matchesFilter(filter, acl)) continue
    const { resourceType, resourceName, patternType } = acl
    const key = `${resourceType}:${patternType}:${resourceName}`
    const resource = resources.get(key) ?? { resourceType, resourceName, patternType, acls: [] }
    resources.set(key, resource)
    resource.acls.push(acl)
  }
  return { throttleTimeMs: 0, errorCode: 0, errorMessage: '', resources: [...resources.values()] }
}
