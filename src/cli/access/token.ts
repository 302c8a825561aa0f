/** `sluice token …`: manages delegation tokens. Commands name a token by its id, so no HMAC shows in a process list. */

import type { Command } from 'commander'
import { principalOf } from '../../admin-tools/access/acls.ts'
import { Refusal } from '../../admin-tools/refusal.ts'
import type { DelegationToken } from '../../client/index.ts'
import { Admin, type Cluster, ONCE } from '../../client/internal.ts'
import type { Terminal } from '../../runtime/terminal.ts'
import { type CliContext, type ClusterFlags, withCluster } from '../context.ts'
import { withClusterFlags } from '../grammar/flags.ts'
import { collectText } from '../grammar/repetition.ts'
import { parsePositiveDuration } from '../grammar/values.ts'
import { printResult, printRows } from '../output.ts'
import { confirmLosses, type PlanFlags, withLossFlags } from '../safeguards.ts'

interface TokenFlags extends ClusterFlags, PlanFlags {
  readonly owner?: string
  readonly renewer?: readonly string[]
  readonly maxLifetime?: number
  readonly period?: number
}

interface ListFlags extends ClusterFlags {
  readonly owner?: readonly string[]
  readonly showHmac?: boolean
}

/** The latest time that a Date can hold. */
const DATE_MS_MAX = 8.64e15

function timeText(ms: number): string {
  return ms > DATE_MS_MAX ? 'never' : new Date(ms).toISOString()
}

async function create(terminal: Terminal, cluster: Cluster, flags: TokenFlags): Promise<void> {
  const requested = {
    owner: flags.owner === undefined ? undefined : principalOf(flags.owner),
    renewers: flags.renewer?.map(principalOf),
    maxLifetimeMs: flags.maxLifetime,
  }
  const token = await new Admin(cluster).createDelegationToken(requested, ONCE)
  const login = `username="${token.tokenId}" password="${token.hmac}" tokenauth=true`
  const lines = [
    `Created token ${token.tokenId} of ${token.owner}`,
    `It expires at ${timeText(token.expiresMs)}, and can be renewed until ${timeText(token.maxExpiresMs)}`,
    'To log in with it, use a SCRAM mechanism and',
    `sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required ${login};`,
  ]
  await printResult(terminal, flags.output, lines, { ...token })
}

async function list(terminal: Terminal, cluster: Cluster, flags: ListFlags): Promise<void> {
  const owners = flags.owner?.map(principalOf)
  const tokens = await new Admin(cluster).describeDelegationTokens(owners && { owners })
  const rows = tokens.map(({ hmac, ...token }) => ({
    ...token,
    ...(flags.showHmac && { hmac }),
    expires: timeText(token.expiresMs),
    maxExpires: timeText(token.maxExpiresMs),
  }))
  const columns = ['tokenId', 'owner', 'requester', 'renewers', 'expires', 'maxExpires']
  await printRows(terminal, flags.output, rows, flags.showHmac ? [...columns, 'hmac'] : columns)
}

async function find(cluster: Cluster, tokenId: string): Promise<DelegationToken> {
  const token = (await new Admin(cluster).describeDelegationTokens()).find((one) => one.tokenId === tokenId)
  // The argument is not repeated, because it may be an HMAC.
  if (token === undefined)
    throw new Refusal('no token that you may see has this id; see sluice token list', 'missing')
  return token
}

export function addTokenCommands(program: Command, context: CliContext): void {
  const { terminal } = context
  const token = program.command('token').description('manage delegation tokens')
  const command = (usage: string, description: string): Command =>
    withClusterFlags(token.command(usage).description(description), context)
  const changing = (change: 'renew' | 'expire') => (tokenId: string, flags: TokenFlags) =>
    withCluster(context, flags, async (cluster) => {
      const { hmac, owner } = await find(cluster, tokenId)
      const losses =
        change === 'expire'
          ? [`clients can no longer log in as ${owner} with this token once it expires`]
          : []
      if (!(await confirmLosses(terminal, flags, losses)))
        return printResult(terminal, flags.output, `Would expire token ${tokenId}`, { tokenId, dryRun: true })

      const options = { ...ONCE, ...(flags.period !== undefined && { periodMs: flags.period }) }
      const expiresMs = await new Admin(cluster)[`${change}DelegationToken`](hmac, options)
      const isRemoved = change === 'expire' && flags.period === undefined
      const text = isRemoved
        ? `Expired token ${tokenId}`
        : `Token ${tokenId} expires at ${timeText(expiresMs)}`
      await printResult(terminal, flags.output, text, { tokenId, expiresMs })
    })

  command('create', 'create a token, and print how to log in with it')
    .option('--owner <user>', 'the user whose rights the token has (default: you)')
    .option('--renewer <user>', 'another user who may renew and expire it, repeatable', collectText)
    .option(
      '--max-lifetime <duration>',
      "for example 12h (default: the broker's maximum)",
      parsePositiveDuration,
    )
    .action((flags: TokenFlags) => withCluster(context, flags, (cluster) => create(terminal, cluster, flags)))

  command('list', 'list the tokens that you may see')
    .alias('ls')
    .option(
      '--owner <user>',
      'only those that this user owns, requested or may renew; repeatable',
      collectText,
    )
    .option('--show-hmac', 'include the HMACs, which are passwords')
    .action((flags: ListFlags) => withCluster(context, flags, (cluster) => list(terminal, cluster, flags)))

  command('renew <id>', "extend a token's expiry time")
    .option('--period <duration>', "from now (default: the broker's maximum)", parsePositiveDuration)
    .action(changing('renew'))

  withLossFlags(command('expire <id>', 'revoke a token, and close its connections'))
    .option('--period <duration>', 'let it expire after this time, instead of now', parsePositiveDuration)
    .action(changing('expire'))
}
