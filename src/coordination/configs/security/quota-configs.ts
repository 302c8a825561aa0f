/** The quota configs that Sluice applies. */
export const quotaConfigs: Readonly<Record<string, string>> = {
  'controller.quota.window.num': 'Windows of unused mutation quota that a client may spend at once.',
  'controller.quota.window.size.seconds': 'Length of a window of the mutation quota.',
  'max.connection.creation.rate': 'New connections per second, beyond which they are delayed.',
  'quota.window.num': 'One more than the windows of unused quota that a client may spend at once.',
  'quota.window.size.seconds': 'Length of a quota window.',
}
