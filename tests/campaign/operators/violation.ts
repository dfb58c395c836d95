/** The store broke a promise. Any other error is a fault of the campaign or of its machine. */
export class Violation extends Error {
  override readonly name = 'Violation';
}
