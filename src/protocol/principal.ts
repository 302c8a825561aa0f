/** Converts between a principal's text, `type:name`, and its two fields in the delegation token APIs. */

export interface PrincipalFields {
  readonly principalType: string
  readonly principalName: string
}

export function formatPrincipal({ principalType, principalName }: PrincipalFields): string {
  return `${principalType}:${principalName}`
}

/** The name may contain colons. */
export function parsePrincipal(principal: string): PrincipalFields {
  const [principalType = '', ...name] = principal.split(':')
  return { principalType, principalName: name.join(':') }
}
