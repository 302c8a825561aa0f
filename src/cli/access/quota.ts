/** `sluice quota …`: lists, sets and removes the quotas of users, client ids and addresses. */

import { type Command, InvalidArgumentError, Option } from 'commander'
import {
  parseQuota,
  planQuotaRemoval,
  type QuotaValues,
  setQuotas,
  withPlainUser,
} from '../../admin-tools/access/quotas.ts'
import { entityText, QUOTAS, type QuotaKind } from '../../admin-tools/access/tables.ts'
import type { QuotaEntity } from '../../client/index.ts'
import { Admin, type Cluster, ONCE } from '../../client/internal.ts'
import { messageOf } from '../../common/errors.ts'
import type { CommandWords } from '../command-line.ts'
import { type CliContext, type ClusterFlags, withCluster } from '../context.ts'
import { withClusterFlags } from '../grammar/flags.ts'
import { collectText } from '../grammar/repetition.ts'
import { printEach, printRows } from '../output.ts'
import { printUndo } from '../safeguards.ts'

interface EntityFlags extends ClusterFlags {
  readonly user?: readonly string[]
  readonly defaultUser?: true
  readonly clientId?: readonly string[]
  readonly defaultClientId?: true
  readonly ip?: readonly string[]
  readonly defaultIp?: true
}

type QuotaFlags<Value> = EntityFlags & { readonly [Flag in QuotaKind['flag']]?: Value }

function parseFlag(kind: QuotaKind, text: string): number {
  try {
    return parseQuota(kind, text)
  } catch (error) {
    throw new InvalidArgumentError(`${messageOf(error)}.`)
  }
}

function withEntityFlags(command: Command, context: CliContext): Command {
  return withClusterFlags(command, context)
    .option('--user <name>', 'a user, without "User:"; repeatable', collectText)
    .addOption(new Option('--default-user', 'each user that has no quota of its own').conflicts('user'))
    .option('--client-id <id>', 'a client id, repeatable', collectText)
    .addOption(
      new Option('--default-client-id', 'each client id that has no quota of its own').conflicts('clientId'),
    )
    .option('--ip <address>', 'a client address, repeatable', collectText)
    .addOption(new Option('--default-ip', 'each address that has no quota of its own').conflicts('ip'))
}

/** Every combination of the named users, client ids and addresses. Without any, the entity that matches all. */
function selectEntities({ user, clientId, ip, ...flags }: EntityFlags): QuotaEntity[] {
  const parts: Record<string, readonly (string | null)[] | undefined> = {
    user: flags.defaultUser ? [null] : user,
    clientId: flags.defaultClientId ? [null] : clientId,
    ip: flags.defaultIp ? [null] : ip,
  }
  let entities: QuotaEntity[] = [{}]
  for (const [type, names] of Object.entries(parts))
    if (names !== undefined)
      entities = entities.flatMap((entity) =>
        [...new Set(names)].map((name) => ({ ...entity, [type]: name })),
      )
  return entities.map(withPlainUser)
}

function requireEntities(flags: EntityFlags): QuotaEntity[] {
  const entities = selectEntities(flags)
  if (entities.some((entity) => Object.keys(entity).length === 0))
    throw new Error('name the clients with --user, --client-id or --ip, or with a --default-… flag')
  return entities
}

function nameText(name: string | null | undefined): string | null {
  return name === undefined ? null : (name ?? '<default>')
}

async function list({ terminal }: CliContext, cluster: Cluster, flags: EntityFlags): Promise<void> {
  const found = await Promise.all(
    selectEntities(flags).map((entity) => new Admin(cluster).describeQuotas(entity, ONCE)),
  )
  const rows = found.flat().flatMap(({ entity, values }) =>
    Object.entries(values).map(([key, value]) => ({
      user: nameText(entity.user),
      clientId: nameText(entity.clientId),
      ip: nameText(entity.ip),
      quota: key,
      value,
    })),
  )
  await printRows(terminal, flags.output, rows, ['user', 'clientId', 'ip', 'quota', 'value'])
}

/** Gives the quotas `keys` the values that they had before. */
export function quotaUndo(entity: QuotaEntity, keys: readonly string[], before: QuotaValues): CommandWords[] {
  const clients = Object.entries(entity).flatMap(([type, name]) => {
    const flag = type.replace('clientId', 'client-id')
    return name === null ? [`--default-${flag}`] : [`--${flag}`, name]
  })
  const changed = QUOTAS.filter(({ key }) => keys.includes(key))
  const options = {
    set: changed.flatMap(({ flag, key }) => (key in before ? [`--${flag}`, String(before[key])] : [])),
    remove: changed.flatMap(({ flag, key }) => (key in before ? [] : [`--${flag}`])),
  }
  return Object.entries(options).flatMap(([verb, words]) =>
    words.length === 0 ? [] : [['quota', verb, ...clients, ...words]],
  )
}

async function set({ terminal }: CliContext, cluster: Cluster, flags: QuotaFlags<number>): Promise<void> {
  const pairs = QUOTAS.flatMap(({ flag, key }) =>
    flags[flag] === undefined ? [] : [[key, flags[flag]] as const],
  )
  const values = Object.fromEntries(pairs)
  await printEach(
    terminal,
    flags.output,
    requireEntities(flags),
    async (entity) => {
      const before = await setQuotas(cluster, entity, values)
      if (before !== null) printUndo(terminal, flags, quotaUndo(entity, Object.keys(values), before))
      const text = `Set ${pairs.map((pair) => pair.join('=')).join(', ')} for ${entityText(entity)}`
      return { text, fields: { entity, set: values } }
    },
    entityText,
  )
}

async function remove({ terminal }: CliContext, cluster: Cluster, flags: QuotaFlags<true>): Promise<void> {
  const named = QUOTAS.filter(({ flag }) => flags[flag]).map(({ key }) => key)
  await printEach(
    terminal,
    flags.output,
    await Promise.all(requireEntities(flags).map((entity) => planQuotaRemoval(cluster, entity, named))),
    async ({ entity, keys, before, execute }) => {
      await execute()
      printUndo(terminal, flags, quotaUndo(entity, keys, before))
      return {
        text: `Removed ${keys.join(', ')} from ${entityText(entity)}`,
        fields: { entity, removed: keys },
      }
    },
    ({ entity }) => entityText(entity),
  )
}

export function addQuotaCommands(program: Command, context: CliContext): void {
  const quota = program.command('quota').description('manage the quotas of users, client ids and addresses')
  const define = <Flags extends EntityFlags>(
    name: string,
    description: string,
    run: (context: CliContext, cluster: Cluster, flags: Flags) => Promise<void>,
  ): Command =>
    withEntityFlags(quota.command(name).description(description), context).action((flags: Flags) =>
      withCluster(context, flags, (cluster) => run(context, cluster, flags)),
    )

  define('list', 'show quotas', list)
  const setting = define('set', 'set quotas', set)
  const removal = define('remove', 'remove the named quotas, or all', remove)
  for (const kind of QUOTAS) {
    setting.option(`--${kind.flag} <${kind.unit}>`, kind.meaning, (text) => parseFlag(kind, text))
    removal.option(`--${kind.flag}`, `remove ${kind.key}`)
  }
}
