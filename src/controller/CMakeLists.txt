mk_room(controller FLOOR 4 USES base rt api cel pki client volumes net
  VIEWS_ONLY EXCEPT admissionpolicy helmchart upgradeplan)
