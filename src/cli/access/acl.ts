/** `sluice acl …`: list, add, remove, check. */

import { type Command, Option } from 'commander'
import {
  aclRows,
  aclsOf,
  addAcls,
  fetchAcls,
  patternTypeOf,
  planAclRemoval,
  principalOf,
  resourceFilter,
} from '../../admin-tools/access/acls.ts'
import type { Cluster } from '../../client/internal.ts'
import type { Acl } from '../../coordination/acls/acl.ts'
import { type AclFilter, everyAcl, exactFilter } from '../../coordination/acls/acl-filter.ts'
import type { Terminal } from '../../runtime/terminal.ts'
import { type CliContext, type ClusterFlags, withCluster } from '../context.ts'
import { withClusterFlags } from '../grammar/flags.ts'
import { collectText } from '../grammar/repetition.ts'
import { printRows } from '../output.ts'
import { confirmLosses, type PlanFlags, printUndo, withLossFlags } from '../safeguards.ts'
import { checkAccess } from './acl-check.ts'
import {
  type AclFlags,
  aclCommands,
  resourcesOf,
  ruleOf,
  withResourceFlags,
  withRightFlags,
} from './acl-selection.ts'

type ChangeFlags = AclFlags & { readonly host?: readonly string[] }

const COLUMNS = ['principal', 'permission', 'operation', 'resourceType', 'patternType', 'name', 'host']

function printAcls(terminal: Terminal, flags: ClusterFlags, acls: readonly Acl[]): Promise<void> {
  return printRows(terminal, flags.output, aclRows(acls), COLUMNS)
}

async function list(
  terminal: Terminal,
  cluster: Cluster,
  user: string | undefined,
  flags: AclFlags,
): Promise<void> {
  await printAcls(terminal, flags, await fetchAcls(cluster, user, resourcesOf(flags)))
}

async function add(terminal: Terminal, cluster: Cluster, user: string, flags: ChangeFlags): Promise<void> {
  const { acls, added } = await addAcls(cluster, user, ruleOf(flags, flags.host))
  await printAcls(terminal, flags, acls)
  printUndo(terminal, flags, aclCommands('remove', added ?? []))
  if (flags.consumer && flags.group === undefined)
    terminal.writeError('To join a group or commit offsets, the consumer also needs --group\n')
}

function allAclsOf(principalFilter: string, flags: AclFlags): AclFilter[] {
  const rule = ruleOf(flags)
  const filters = rule.resources.map((resource) => resourceFilter(resource, patternTypeOf(resource, rule)))
  if (filters.length === 0 && flags.prefix) throw new Error('--prefix needs a resource')
  return (filters.length === 0 ? [everyAcl] : filters).map((filter) => ({ ...filter, principalFilter }))
}

async function remove(
  terminal: Terminal,
  cluster: Cluster,
  user: string,
  flags: ChangeFlags & PlanFlags & { readonly all?: boolean },
): Promise<void> {
  const principal = principalOf(user)
  const filters = flags.all
    ? allAclsOf(principal, flags)
    : aclsOf(principal, ruleOf(flags, flags.host)).map(exactFilter)
  const plan = await planAclRemoval(cluster, filters)
  const removes = await confirmLosses(terminal, flags, plan.losses)

  const removed = removes ? await plan.execute() : plan.matching
  await printAcls(terminal, flags, removed)
  if (removes) printUndo(terminal, flags, aclCommands('add', removed))
  else terminal.writeError('Nothing was changed.\n')
}

function withAclFlags(command: Command): Command {
  return withRightFlags(command)
    .option('--prefix', 'the names are prefixes')
    .option('--deny', 'a DENY, which overrides every ALLOW')
}

export function registerAclCommands(program: Command, context: CliContext): void {
  const acl = program.command('acl').description('manage who may do what')
  const define = <User, Flags extends ClusterFlags>(
    usage: string,
    description: string,
    run: (terminal: Terminal, cluster: Cluster, user: User, flags: Flags) => Promise<void>,
  ): Command =>
    withClusterFlags(acl.command(usage).description(description), context).action(
      (user: User, flags: Flags) =>
        withCluster(context, flags, (cluster) => run(context.terminal, cluster, user, flags)),
    )
  withResourceFlags(define('list [user]', 'show all ACLs, or those that apply to a user or a resource', list))
  withAclFlags(define('add <user>', 'add ACLs; "*" is every user or every name', add)).option(
    '--host <address>',
    'only for clients at this IP address, repeatable',
    collectText,
  )
  withLossFlags(
    withAclFlags(define('remove <user>', 'remove the ACLs that the same options would add', remove)),
  )
    .option('--host <address>', 'the host of the ACLs, repeatable', collectText)
    .addOption(
      new Option('--all', "all of the user's ACLs, or all on the named resources").conflicts([
        'operation',
        'producer',
        'consumer',
        'deny',
        'host',
      ]),
    )
  withRightFlags(
    define('check <user>', 'explain whether a user may do something; exit code 1 if not', checkAccess),
  ).option('--host <address>', "the client's IP address")
}
