/** The options that name resources and operations, which all `sluice acl` commands share. */

import { type Command, InvalidArgumentError } from 'commander'
import {
  type AclRule,
  type Grants,
  operationWord,
  principalOf,
  type Resource,
} from '../../admin-tools/access/acls.ts'
import { OPERATION_NAMES, type OperationName, ROLES } from '../../admin-tools/access/tables.ts'
import { type Acl, CLUSTER_NAME, WILDCARD } from '../../coordination/acls/acl.ts'
import type { ServedResourceType } from '../../coordination/authorized-operations.ts'
import {
  aclOperation,
  aclPatternType,
  aclPermission,
  aclResourceType,
  nameOfCode,
} from '../../protocol/acl-codes.ts'
import { type CommandWords, commandWords } from '../command-line.ts'
import type { ClusterFlags } from '../context.ts'
import { collectList, collectText } from '../grammar/repetition.ts'

export interface AclFlags extends ClusterFlags {
  readonly topic?: readonly string[]
  readonly group?: readonly string[]
  readonly transactionalId?: readonly string[]
  readonly delegationToken?: readonly string[]
  readonly userPrincipal?: readonly string[]
  readonly cluster?: boolean
  readonly operation?: readonly OperationName[]
  readonly producer?: boolean
  readonly consumer?: boolean
  readonly prefix?: boolean
  readonly deny?: boolean
}

/** What a client needs to work with existing topics. */
export const neededByRole: Grants = {
  producer: { Topic: ['WRITE', 'DESCRIBE'], TransactionalId: ['WRITE', 'DESCRIBE'] },
  consumer: { Topic: ['READ', 'DESCRIBE'], Group: ['READ', 'DESCRIBE'] },
}

const resourceOptions: Readonly<Record<string, string>> = {
  Topic: '--topic',
  Group: '--group',
  TransactionalId: '--transactional-id',
  DelegationToken: '--delegation-token',
  User: '--user-principal',
  Cluster: '--cluster',
}

/** Accepts `describe-configs`, `DESCRIBE_CONFIGS` and `DescribeConfigs`. */
export function parseOperation(word: string): OperationName {
  const letters = (name: string): string => name.toLowerCase().replace(/[-_\s]/g, '')
  const operation = OPERATION_NAMES.find((name) => letters(name) === letters(word))
  if (operation === undefined)
    throw new InvalidArgumentError(`expected ${OPERATION_NAMES.map(operationWord).join(', ')}.`)
  return operation
}

export function withResourceFlags(command: Command): Command {
  return command
    .option('--topic <name>', 'a topic, repeatable', collectText)
    .option('--group <id>', 'a consumer group, repeatable', collectText)
    .option('--transactional-id <id>', 'a transactional id, repeatable', collectText)
    .option('--delegation-token <id>', 'a delegation token, repeatable', collectText)
    .option('--user-principal <user>', 'an owner of delegation tokens, repeatable', collectText)
    .option('--cluster', 'the cluster')
}

export function withRightFlags(command: Command): Command {
  return withResourceFlags(command)
    .option('--operation <names>', 'for example read,write; repeatable', collectList(parseOperation))
    .option('--producer', 'write to the topics, also with the transactional ids')
    .option('--consumer', 'read the topics, also as a member of the groups')
}

export function resourcesOf(flags: AclFlags): Resource[] {
  const named = (resourceType: ServedResourceType, names: readonly string[] = []): Resource[] =>
    [...new Set(names)].map((name) => ({ resourceType, name }))
  const resources = [
    ...named('Topic', flags.topic),
    ...named('Group', flags.group),
    ...named('TransactionalId', flags.transactionalId),
    ...named('DelegationToken', flags.delegationToken),
    ...named(
      'User',
      flags.userPrincipal?.map((user) => (user === WILDCARD ? user : principalOf(user))),
    ),
    ...named('Cluster', flags.cluster ? [CLUSTER_NAME] : []),
  ]
  const unnamed = resources.find(({ name }) => name === '')
  if (unnamed !== undefined) throw new Error(`the value of ${resourceOptions[unnamed.resourceType]} is empty`)
  return resources
}

export function ruleOf(flags: AclFlags, hosts?: readonly string[]): AclRule {
  return {
    resources: resourcesOf(flags),
    operations: flags.operation ?? [],
    roles: ROLES.filter((role) => flags[role]),
    isPrefix: flags.prefix,
    isDeny: flags.deny,
    hosts,
  }
}

/** The commands that add or remove exactly these ACLs. Those that differ only in their operation share one. */
export function aclCommands(verb: 'add' | 'remove', acls: readonly Acl[]): CommandWords[] {
  const alike = Map.groupBy(acls, (acl) =>
    JSON.stringify([
      acl.principal,
      acl.resourceType,
      acl.resourceName,
      acl.patternType,
      acl.permissionType,
      acl.host,
    ]),
  )
  return [...alike.values()].map((same) => {
    const acl = same[0] as Acl
    const resourceType = nameOfCode(aclResourceType, acl.resourceType)
    return commandWords(
      `acl ${verb}`,
      [acl.principal],
      [
        resourceOptions[resourceType] ?? '',
        ...(resourceType === 'Cluster' ? [] : [acl.resourceName]),
        ...(acl.patternType === aclPatternType.PREFIXED ? ['--prefix'] : []),
        '--operation',
        same.map(({ operation }) => operationWord(nameOfCode(aclOperation, operation))).join(),
        ...(acl.permissionType === aclPermission.DENY ? ['--deny'] : []),
        ...(acl.host === WILDCARD ? [] : ['--host', acl.host]),
      ],
    )
  })
}
