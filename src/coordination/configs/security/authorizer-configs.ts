/** The authorizer configs that Sluice applies. */
export const authorizerConfigs: Readonly<Record<string, string>> = {}
