/** Chooses the login with which the console calls the SQL server for a user. */
import { isLoopback } from '../../../common/address.ts'
import type { ServerAddress } from '../../../runtime/http-client.ts'
import { timeoutSignal } from '../../../runtime/scheduling/waiting.ts'
import { HttpError } from '../../common/http/errors.ts'
import type { ServiceWorld } from '../../common/world.ts'
import { CALLER_PATH, ServerError, SqlClient, UnreachableServerError } from '../../sql/console-entry.ts'
import type { Session } from './session.ts'

const TIMEOUT_MS = 10_000

function refusal(reason: string): HttpError {
  return new HttpError(403, `To use SQL here, you need ALTER on the cluster, because ${reason}.`)
}

function isConfidential(url: string): boolean {
  const { protocol, hostname } = new URL(url)
  return protocol === 'https:' || isLoopback(hostname)
}

async function authorizationOf({ connection: { sasl } }: Session): Promise<string> {
  if (sasl === undefined) throw refusal('you have no login that the SQL server could check')
  if (sasl.mechanism === 'oauthbearer') return `Bearer ${(await sasl.oauthBearerProvider()).value}`
  return `Basic ${Buffer.from(`${sasl.username}:${sasl.password}`).toString('base64')}`
}

export class SqlAccess {
  /** It has the console's login, so check the user's rights first. */
  readonly asConsole: SqlClient
  readonly #callerAddress: ServerAddress
  readonly #world: ServiceWorld

  constructor(address: ServerAddress, world: ServiceWorld) {
    this.asConsole = new SqlClient(address, world)
    this.#callerAddress = { ...address, url: address.url.replace(/\/$/, '') + CALLER_PATH }
    this.#world = world
  }

  /** A user with ALTER on the cluster could grant themselves the console's rights, so their password need not travel. */
  async forStatements(session: Session): Promise<SqlClient> {
    return (await session.rights.hasOnCluster('ALTER')) ? this.asConsole : await this.asUser(session)
  }

  /** Rejects with 403, before it sends the user's password, unless the server enforces the ACLs of the session's cluster. */
  async asUser(session: Session): Promise<SqlClient> {
    const authorization = await authorizationOf(session)
    if (!isConfidential(this.#callerAddress.url))
      throw refusal("the console's sql.url is not https, and your password would travel in plain text")

    const [served, { clusterId }] = await Promise.all([
      this.#fetchClusterId(),
      session.client.admin.describeCluster(),
    ])
    if (served !== clusterId) throw refusal('the SQL server belongs to another cluster')
    return new SqlClient({ ...this.#callerAddress, authorization }, this.#world)
  }

  async #fetchClusterId(): Promise<string | undefined> {
    try {
      return await new SqlClient(this.#callerAddress, this.#world).fetchClusterId(
        timeoutSignal(this.#world.clock, TIMEOUT_MS),
      )
    } catch (error) {
      if (error instanceof UnreachableServerError || !(error instanceof ServerError)) throw error
      if (error.status === 404)
        throw refusal("the SQL server does not check each user's rights (authentication.method=KAFKA)")
      throw new HttpError(502, `The SQL server responded to the console's login: ${error.message}`)
    }
  }
}
