/** The checks of the production checklist that read the ACLs and quotas. */
import { listFirst } from '../../common/list-first.ts'
import { formatAcl } from '../../coordination/acls/acl.ts'
import { aclPatternProblem, quotaPatternProblem } from '../../coordination/acls/false-patterns.ts'
import type { MetadataImage } from '../../coordination/metadata/image/image.ts'
import { entityType, nameOf } from '../../coordination/quotas/quota-entity.ts'
import { aclPermission } from '../../protocol/acl-codes.ts'
import type { Findings } from '../../protocol/extensions/check-node.ts'

const NAMES_MAX = 10
const ACL_REMEDY =
  'Add each again with sluice acl add, with --prefix and without the star, or for each user. Then remove the old one with sluice acl remove.'

/** Only a caller that may describe ACLs learns more than their number. */
export function checkAclPatterns(findings: Findings, image: MetadataImage, showsAcls: boolean): void {
  const acls = [...image.acls.values()].filter((acl) => aclPatternProblem(acl) !== null)
  const listed = (permission: number): string => {
    const texts = acls.filter(({ permissionType }) => permissionType === permission).map(formatAcl)
    return showsAcls || texts.length === 0
      ? listFirst(texts.sort(), NAMES_MAX)
      : `${texts.length} that you may not describe`
  }

  const denials = listed(aclPermission.DENY)
  if (denials !== '')
    findings.error(
      'security',
      `A star is no pattern, so these ACLs do not deny what they seem to: ${denials}.`,
      ACL_REMEDY,
    )
  const grants = listed(aclPermission.ALLOW)
  if (grants !== '')
    findings.warning(
      'security',
      `A star is no pattern, so these ACLs do not allow what they seem to: ${grants}.`,
      ACL_REMEDY,
    )
}

export function checkQuotaPatterns(findings: Findings, image: MetadataImage): void {
  const names = [...image.quotas.values()]
    .filter(({ entity }) => {
      const parts = { user: nameOf(entity, entityType.user), clientId: nameOf(entity, entityType.clientId) }
      return quotaPatternProblem(parts) !== null
    })
    .map(({ entity }) =>
      entity.map((part) => `${part.entityType} ${part.entityName ?? '<default>'}`).join(' with '),
    )
  if (names.length === 0) return
  findings.warning(
    'clients',
    `A star is no pattern, so these quotas do not limit whom they seem to: ${listFirst(names.sort(), NAMES_MAX)}.`,
    'Set each again with sluice quota set, with --default-user, --default-client-id or a whole name. Then remove the old one with sluice quota remove.',
  )
}
