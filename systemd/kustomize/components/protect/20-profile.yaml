profile: protect
