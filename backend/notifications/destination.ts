/** Event to deliver. */
export interface OutgoingEvent {
  /** ID of the event. It is the same for each delivery, so receivers can detect duplicates. */
  readonly id: string;
  /** Event as JSON text. */
  readonly body: string;
}

/**
 * The receiver works, but will never take this event, such as one that is too large for it. An outage, a wrong login and
 * other faults that all events would meet are other errors.
 */
export class UndeliverableError extends Error {}

/** Number of events that a broker gets at a time. With 40 ms of latency, that allows 6,400 a second. */
export const brokerInFlight = 256;

/** Receiver of events. */
export interface Destination {
  readonly name: string;
  /** Type of the destination, such as `webhook`. It is the last part of its ARN. */
  readonly type: string;
  /** Most deliveries that may run at the same time. Default: 8. */
  readonly maxInFlight?: number;
  /**
   * Resolves when the receiver has acknowledged the event. The event is then deleted from the queue. Nobody waits for
   * the result after the signal has aborted, so the delivery must then end by itself within seconds. Deliveries
   * that run at the same time are about different objects.
   * @throws UndeliverableError if the event must become a dead letter
   * @throws any other error if it was not acknowledged; it will be delivered again
   */
  deliver(event: OutgoingEvent, signal: AbortSignal): Promise<void>;
  close(): Promise<void>;
}
