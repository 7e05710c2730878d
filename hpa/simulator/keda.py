# SPDX-License-Identifier: Apache-2.0
"""KEDA: the numbers that its scalers read, and the operator that wakes a Deployment and puts it to sleep.

As kedacore/keda pkg/scaling/executor/scale_scaledobjects.go decides. Between
one and the maximum the HPA scales; it asks for the same numbers at its own time.
"""

from simulator.hours import is_on


class Triggers:
    """The queue's length and the gateway's number, as the ScaledObject combines them.

    As pkg/scaling/scale_handler.go and pkg/fallback do it in 2.20: a trigger that fails makes the whole formula fail.
    After more failures in a row than the threshold, the trigger is nil instead, and `slots ?? jobs` is the length.
    """

    def __init__(self, queue, gateway, scale):
        self._length, self._gateway, self._scale = _reader(queue, scale), gateway, scale
        self._failures = 0

    def for_hpa(self):
        """None: an error, and the HPA changes nothing."""
        return self._combined(self._gateway.slots_needed)

    def for_operator(self):
        """Only compared with the activation value, which is 0 for the gateway's number."""
        return self._combined(lambda: int(self._gateway.needs_slots()))

    def is_partial(self):
        """Without a formula, the HPA may grow by the other trigger while one fails, but not shrink."""
        return self._scale.source == "both" and not self._gateway.answers()

    def _combined(self, slots):
        source = self._scale.source
        if source == "queue" or self.is_partial():
            return self._length()
        if self._gateway.answers():
            self._failures = 0
            return slots() if source == "work" else max(slots(), self._length())
        self._failures += 1
        return self._length() if self._failures > self._scale.failures else None


def _reader(queue, scale):
    """What the scaler reads. amqp's passive declare knows ready messages alone, but at once."""
    if scale.protocol == "amqp":
        return lambda: queue.counted()[0]
    if scale.excludes_unacknowledged:
        return lambda: queue.as_reported()[0]
    return lambda: sum(queue.as_reported())


def pods_at_these_hours(clock, scale):
    """What the cron scalers say: the pods of their hours, and none outside of them."""
    return max((hours.pods for hours in scale.hours if is_on(hours, clock.now)), default=0)


class Operator:
    def __init__(self, clock, diary, scale, deployment, triggers):
        self._clock, self._diary, self._scale = clock, diary, scale
        self._deployment, self._triggers = deployment, triggers
        self._last_active = None
        clock.every(scale.polling, clock.dice(f"keda {deployment.name}").random() * scale.polling, self._poll)

    def _poll(self):
        now, scale, deployment = self._clock.now, self._scale, self._deployment
        jobs = self._triggers.for_operator()
        if jobs is None:
            return
        at_these_hours = pods_at_these_hours(self._clock, scale)
        is_active = jobs > scale.activation or at_these_hours > 0
        if is_active:
            self._last_active = now
        if is_active and deployment.replicas == 0:
            self._move(max(1, scale.min), "it has jobs, or {} pods at these hours", at_these_hours)
        elif not is_active and deployment.replicas < scale.min:
            self._move(scale.min, "the minimum")
        elif not is_active and deployment.replicas > 0 and scale.min == 0 and not self._triggers.is_partial():
            if self._last_active is None or self._last_active + scale.cooldown < now:
                self._move(0, "no job for more than {:g} s", scale.cooldown)

    def _move(self, replicas, why, *values):
        deployment = self._deployment
        self._diary.note(f"keda {deployment.name}", why + ": {} -> {}", *values, deployment.replicas, replicas)
        deployment.resize(replicas)
