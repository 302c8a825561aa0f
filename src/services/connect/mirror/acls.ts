/** Decides which ACLs the target lacks. */
import type { Acl } from '../../../client/index.ts'
import { type Link, noneIf } from './link.ts'
import type { CopiedTopic } from './topics.ts'

const READ_OPERATIONS: readonly Acl['operation'][] = ['READ', 'DESCRIBE', 'DESCRIBE_CONFIGS']
const CLIENT_RESOURCES: readonly Acl['resourceType'][] = ['topic', 'group', 'transactionalId']

const keyOf = (acl: Acl): string =>
  JSON.stringify([
    acl.resourceType,
    acl.patternType,
    acl.resourceName,
    acl.principal,
    acl.host,
    acl.operation,
    acl.permission,
  ])

function appliesTo({ resourceType, patternType, resourceName }: Acl, topic: string): boolean {
  if (resourceType !== 'topic') return false
  return patternType === 'prefixed'
    ? topic.startsWith(resourceName)
    : resourceName === '*' || resourceName === topic
}

/** A prefix or a wildcard becomes a literal ACL on each copy, so that it grants nothing on the target's other topics. */
function readAclsOf(acls: readonly Acl[], { name, targetName }: CopiedTopic): Acl[] {
  return acls.flatMap((acl): Acl[] => {
    if (!appliesTo(acl, name)) return []
    const copy = { ...acl, patternType: 'literal', resourceName: targetName } as const
    if (acl.permission === 'deny' || READ_OPERATIONS.includes(acl.operation)) return [copy]
    return acl.operation === 'ALL' ? [{ ...copy, operation: 'READ' }] : []
  })
}

export async function missingAcls(
  { flow: { config }, source, target }: Link,
  topics: readonly CopiedTopic[],
): Promise<Acl[]> {
  if (!config['sync.topic.acls.enabled']) return []
  const acls = await source.admin.describeAcls().catch(noneIf('SECURITY_DISABLED'))
  const wanted =
    config['sync.acls.scope'] === 'all'
      ? acls.filter(({ resourceType }) => CLIENT_RESOURCES.includes(resourceType))
      : topics.flatMap((topic) => readAclsOf(acls, topic))
  if (wanted.length === 0) return []
  const missing = new Map(wanted.map((acl) => [keyOf(acl), acl]))
  for (const acl of await target.admin.describeAcls().catch(noneIf('SECURITY_DISABLED')))
    missing.delete(keyOf(acl))
  return [...missing.values()]
}

export async function syncAcls(link: Link, topics: readonly CopiedTopic[]): Promise<void> {
  const missing = await missingAcls(link, topics)
  // Denials first, so that no principal ever has more rights than in the source.
  for (const wanted of ['deny', 'allow']) {
    const acls = missing.filter(({ permission }) => permission === wanted)
    if (acls.length > 0) await link.target.admin.createAcls(acls)
  }
}
