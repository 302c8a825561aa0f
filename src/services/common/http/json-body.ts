/** Parses JSON request bodies. */

import type { FastifyInstance } from 'fastify'
import { messageOf } from '../../../common/errors.ts'
import { checkDepth } from '../../../serde/json.ts'
import { HttpError } from './errors.ts'

const NESTING_MAX = 200
const utf8 = new TextDecoder('utf-8', { fatal: true })

/** Checked on the text, so that no recursive parser or printer can overflow the stack. */
export function checkNesting(text: string): void {
  try {
    checkDepth(text, NESTING_MAX)
  } catch {
    throw new HttpError(400, `The body is nested more than ${NESTING_MAX} levels deep.`)
  }
}

/** Returns undefined for an empty body. */
export function parseJsonBody(bytes: Buffer, parse: (text: string) => unknown = JSON.parse): unknown {
  try {
    const text = utf8.decode(bytes)
    checkNesting(text)
    return text.trim() === '' ? undefined : parse(text)
  } catch (error) {
    throw error instanceof HttpError ? error : new HttpError(400, `The body is not JSON: ${messageOf(error)}`)
  }
}

/** Other types get 415. That includes those that a web page can send without a CORS preflight. */
export function acceptJson(app: FastifyInstance, types: RegExp, parse?: (text: string) => unknown): void {
  app.addContentTypeParser(types, { parseAs: 'buffer' }, async (_request: unknown, bytes: Buffer) =>
    parseJsonBody(bytes, parse),
  )
}

export function isObject(value: unknown): value is Readonly<Record<string, unknown>> {
  return typeof value === 'object' && value !== null && !Array.isArray(value)
}
