/** `sluice quota …`: lists, sets and removes the quotas of users, client ids and addresses. */
import { type Command, InvalidArgumentError, Option } from 'commander'
import type { QuotaEntity } from '../../client/index.ts'
import { alterEntityQuotas, listQuotas, ONCE } from '../../client/internal.ts'
import { type CliContext, type ClusterFlags, withCluster, withClusterFlags } from '../context.ts'
import { escapeControls, printResult, printRows } from '../output.ts'

interface EntityFlags extends ClusterFlags {
  readonly user?: string
  readonly defaultUser?: true
  readonly clientId?: string
  readonly defaultClientId?: true
  readonly ip?: string
  readonly defaultIp?: true
}

export const QUOTAS = [
  {
    flag: 'produce',
    key: 'producer_byte_rate',
    unit: 'bytes',
    meaning: 'produced bytes per second and broker, such as 10MB',
  },
  {
    flag: 'consume',
    key: 'consumer_byte_rate',
    unit: 'bytes',
    meaning: 'fetched bytes per second and broker',
  },
  {
    flag: 'request',
    key: 'request_percentage',
    unit: 'percent',
    meaning: "share of a broker's request handling time",
  },
  {
    flag: 'mutations',
    key: 'controller_mutation_rate',
    unit: 'count',
    meaning: 'partitions created or deleted per second',
  },
  {
    flag: 'connections',
    key: 'connection_creation_rate',
    unit: 'count',
    meaning: 'new connections per second and broker, for an address',
  },
] as const

type QuotaFlags<Value> = EntityFlags & { readonly [Flag in (typeof QUOTAS)[number]['flag']]?: Value }

const DEFAULT_ENTITY = '<default>'

function parseRate(text: string): number {
  if (!/^\d+(\.\d+)?(e[+-]\d+)?$/.test(text)) throw new InvalidArgumentError('expected a positive number.')
  return Number(text)
}

function parseByteRate(text: string): number {
  const match = /^(\d+(?:\.\d+)?) ?(?:([kmg])(i?)b?|b)?(?:\/s)?$/i.exec(text)
  if (match === null)
    throw new InvalidArgumentError('expected bytes per second, such as 500000, 10MB or 1GiB.')
  const [, amount, prefix = '', binary] = match
  return Math.round(
    Number(amount) * (binary ? 1_024 : 1_000) ** ['', 'k', 'm', 'g'].indexOf(prefix.toLowerCase()),
  )
}

export function parserOf(unit: (typeof QUOTAS)[number]['unit']): (text: string) => number {
  return unit === 'bytes' ? parseByteRate : parseRate
}

function withEntityFlags(command: Command, context: CliContext): Command {
  return withClusterFlags(command, context)
    .option('--user <name>', 'a user, without "User:"')
    .addOption(new Option('--default-user', 'each user that has no quota of its own').conflicts('user'))
    .option('--client-id <id>', 'a client id')
    .addOption(
      new Option('--default-client-id', 'each client id that has no quota of its own').conflicts('clientId'),
    )
    .option('--ip <address>', 'a client address')
    .addOption(new Option('--default-ip', 'each address that has no quota of its own').conflicts('ip'))
}

function entityOf({ user, clientId, ip, ...flags }: EntityFlags): QuotaEntity {
  const parts = {
    // Kafka would store the prefix, and the quota would silently match nobody.
    user: flags.defaultUser ? null : user?.replace(/^User:/, ''),
    clientId: flags.defaultClientId ? null : clientId,
    ip: flags.defaultIp ? null : ip,
  }
  return Object.fromEntries(Object.entries(parts).filter(([, name]) => name !== undefined))
}

function requireEntity(flags: EntityFlags): QuotaEntity {
  const entity = entityOf(flags)
  if (Object.keys(entity).length === 0)
    throw new Error('name the clients with --user, --client-id or --ip, or with a --default-… flag')
  return entity
}

function nameText(name: string | null | undefined): string | null {
  return name === undefined ? null : (name ?? DEFAULT_ENTITY)
}

export function entityText(entity: QuotaEntity): string {
  const parts = Object.entries(entity).map(
    ([type, name]) => `${type.replace('clientId', 'client id')} ${nameText(name)}`,
  )
  return escapeControls(parts.join(', '))
}

export function addQuotaCommands(program: Command, context: CliContext): void {
  const quota = program.command('quota').description('manage the quotas of users, client ids and addresses')
  withEntityFlags(quota.command('list').description('show quotas'), context).action((flags: EntityFlags) =>
    withCluster(context, flags, async (cluster) => {
      const rows = (await listQuotas(cluster, entityOf(flags))).flatMap(({ entity, values }) =>
        Object.entries(values).map(([key, value]) => ({
          user: nameText(entity.user),
          clientId: nameText(entity.clientId),
          ip: nameText(entity.ip),
          quota: key,
          value,
        })),
      )
      await printRows(context.terminal, flags.output, rows, ['user', 'clientId', 'ip', 'quota', 'value'])
    }),
  )

  const set = withEntityFlags(quota.command('set').description('set quotas'), context)
  for (const { flag, unit, meaning } of QUOTAS) set.option(`--${flag} <${unit}>`, meaning, parserOf(unit))
  set.action((flags: QuotaFlags<number>) =>
    withCluster(context, flags, async (cluster) => {
      const entity = requireEntity(flags)
      const values = QUOTAS.flatMap(({ flag, key }) =>
        flags[flag] === undefined ? [] : [[key, flags[flag]] as const],
      )
      if (values.length === 0)
        throw new Error(`nothing to set; use ${QUOTAS.map(({ flag }) => `--${flag}`).join(', ')}`)
      await alterEntityQuotas(cluster, [{ entity, values: Object.fromEntries(values) }], ONCE)
      const text = `Set ${values.map((pair) => pair.join('=')).join(', ')} for ${entityText(entity)}`
      await printResult(context.terminal, flags.output, text, { entity, set: Object.fromEntries(values) })
    }),
  )

  const remove = withEntityFlags(
    quota.command('remove').description('remove the named quotas, or all'),
    context,
  )
  for (const { flag, key } of QUOTAS) remove.option(`--${flag}`, `remove ${key}`)
  remove.action((flags: QuotaFlags<true>) =>
    withCluster(context, flags, async (cluster) => {
      const entity = requireEntity(flags)
      const named = QUOTAS.filter(({ flag }) => flags[flag]).map(({ key }): string => key)
      const stored = (await listQuotas(cluster, entity)).find(
        (found) => Object.keys(found.entity).length === Object.keys(entity).length,
      )
      const keys = Object.keys(stored?.values ?? {}).filter(
        (key) => named.length === 0 || named.includes(key),
      )
      if (keys.length === 0) throw new Error(`${entityText(entity)} has no such quota`)
      const values = Object.fromEntries(keys.map((key) => [key, null]))
      await alterEntityQuotas(cluster, [{ entity, values }], ONCE)
      const text = `Removed ${keys.join(', ')} from ${entityText(entity)}`
      await printResult(context.terminal, flags.output, text, { entity, removed: keys })
    }),
  )
}
