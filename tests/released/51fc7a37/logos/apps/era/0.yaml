!V1
cryptarchia:
  security_param: 1000
  slot_activation_coeff: { numerator: 1, denominator: 10 }
time:
  slot_duration: 10ms
